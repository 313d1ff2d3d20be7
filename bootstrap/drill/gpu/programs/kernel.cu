#include <cstdio>

__global__ void add_squares(unsigned long long *sum) { atomicAdd(sum, 1ull * threadIdx.x * threadIdx.x); }

int main() {
  unsigned long long *on_card = nullptr;
  unsigned long long sum = 0;
  cudaMalloc(&on_card, sizeof sum);
  cudaMemset(on_card, 0, sizeof sum);
  add_squares<<<1, 1000>>>(on_card);
  cudaMemcpy(&sum, on_card, sizeof sum, cudaMemcpyDeviceToHost);
  std::printf("%llu\n", sum);
  return cudaGetLastError();
}
