"""`python3 cases.py NAME` runs one of these functions. Each imports only its own framework."""

import ctypes
import os
import signal
import sys
import tempfile
import time
import uuid

TOO_MANY_BYTES = 1 << 40


def jax_sum() -> None:
    import jax

    result = jax.jit(lambda x: (x @ x.T).sum())(jax.numpy.arange(64).reshape(8, 8))
    print(result, [device.platform for device in result.devices()])


def cupy_sum() -> None:
    import cupy

    square = cupy.ElementwiseKernel("int64 x", "int64 y", "y = x * x", "square")
    print(square(cupy.arange(1000)).sum())


def torch_compile() -> None:
    with tempfile.TemporaryDirectory() as cache:
        os.environ["TORCHINDUCTOR_CACHE_DIR"] = cache
        import torch

        compiled = torch.compile(lambda x: (x * x + 1).sum(), fullgraph=True)
        print(compiled(torch.arange(1000, device="cuda")))


def nccl_rank() -> None:
    import torch

    with tempfile.TemporaryDirectory() as folder:
        torch.distributed.init_process_group("nccl", f"file://{folder}/store", rank=0, world_size=1)
        values = torch.arange(8, device="cuda")
        torch.distributed.all_reduce(values)
        print(values, torch.distributed.get_backend())
        torch.distributed.destroy_process_group()


def torch_memory() -> None:
    import torch

    torch.empty(TOO_MANY_BYTES, dtype=torch.uint8, device="cuda")


def jax_memory() -> None:
    import jax

    jax.numpy.ones(TOO_MANY_BYTES, dtype="uint8").block_until_ready()


def cupy_memory() -> None:
    import cupy

    cupy.empty(TOO_MANY_BYTES, dtype="uint8")


def device_assert() -> None:
    import torch

    print(torch.nn.Embedding(4, 4).cuda()(torch.tensor([4], device="cuda")))


def hold(part: str = "0") -> None:
    """Takes this part of the free memory, and keeps it until a signal ends the program."""
    import torch
    from common import open_device

    device = open_device()
    size = int(float(part) * torch.cuda.mem_get_info()[0]) if device == "cuda" else 0
    memory = torch.ones(size + 1, dtype=torch.uint8, device=device)
    print("holding", os.getpid(), memory[-1].item(), flush=True)
    signal.pause()


def tiny_model(device: str) -> None:
    """Ten steps in a second, as if it waited for its data."""
    import torch
    from common import open_device

    device = open_device() if device == "gpu" else device
    model = torch.nn.Linear(1, 1).to(device)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    print("training", flush=True)
    while True:
        optimizer.zero_grad()
        model(torch.ones(4, 1, device=device)).square().mean().backward()
        optimizer.step()
        time.sleep(0.1)


def first_kernel() -> None:
    started = time.time()
    import torch
    from common import open_device

    torch.ones(1, device=open_device()).item()
    print(started, time.time())


def visible_cards() -> None:
    cuda = ctypes.CDLL("libcuda.so.1")
    count, found = ctypes.c_int(), ctypes.create_string_buffer(16)
    cuda.cuInit(0)
    cuda.cuDeviceGetCount(ctypes.byref(count))
    for device in range(count.value):
        cuda.cuDeviceGetUuid(found, device)
        print(f"GPU-{uuid.UUID(bytes=found.raw)}")


globals()[sys.argv[1]](*sys.argv[2:])
