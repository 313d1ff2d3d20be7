"""Adds one number from each process, and writes the sum into a file for each rank."""
from pathlib import Path

import torch
import torch.distributed as dist

dist.init_process_group("gloo")
rank = dist.get_rank()
number = torch.tensor([10**rank])
dist.all_reduce(number)
print(f"rank {rank} of {dist.get_world_size()} has the sum {number.item()}")
Path(f"sum{rank}").write_text(str(number.item()))
dist.barrier()
dist.destroy_process_group()
