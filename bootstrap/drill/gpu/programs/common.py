"""What the programs of the GPU drill share."""

import ctypes
import hashlib
import os
from collections.abc import Iterable

import torch


def open_device() -> str:
    """Never falls back to the CPU, unless the fake driver of the tests is to list this process."""
    if "FAKE_NVML_SCENARIO" not in os.environ:
        return "cuda"
    cuda = ctypes.CDLL(
        os.path.join(os.path.dirname(os.environ["POPULI_NVML_LIBRARY"]), "libcuda.so.1")
    )
    device, context, memory = ctypes.c_int(), ctypes.c_void_p(), ctypes.c_uint64()
    assert cuda.cuDeviceGet(ctypes.byref(device), 0) == 0
    cuda.cuDevicePrimaryCtxRetain(ctypes.byref(context), device)
    cuda.cuCtxSetCurrent(context)
    cuda.cuMemAlloc_v2(ctypes.byref(memory), ctypes.c_size_t(1 << 29))
    return "cpu"


def digest(tensors: Iterable[torch.Tensor]) -> str:
    return hashlib.sha256(repr([one.tolist() for one in tensors]).encode()).hexdigest()[:16]
