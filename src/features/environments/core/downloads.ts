/** The installers that a worker downloads once: uv from its makers' wheel on PyPI, and micromamba from conda-forge. */

interface Download {
  readonly url: string
  readonly sha256: string
}

const DOWNLOADS: Readonly<Record<string, Download>> = {
  'uv x64': {
    url: 'https://files.pythonhosted.org/packages/82/2e/71128f4d8235d7d82560f0c9ab305f26880a2122e4402f464dff7aae14f1/uv-0.14.0-py3-none-manylinux2014_x86_64.manylinux_2_17_x86_64.whl',
    sha256: 'db600d1278ae358b79cad74f956e1e147a9d234303dbf67c2749bb9f0446bb66',
  },
  'uv arm64': {
    url: 'https://files.pythonhosted.org/packages/c3/9c/539451da25a0501c0512317f41678d73a97601e29693ea0737a4b3967c24/uv-0.14.0-py3-none-manylinux2014_aarch64.manylinux_2_17_aarch64.musllinux_1_1_aarch64.whl',
    sha256: '8e0f49f43a6b8dffa1101e53543e751f8ef2b89e2554b820dfd556bc4a4ae3c3',
  },
  'micromamba x64': {
    url: 'https://conda.anaconda.org/conda-forge/linux-64/micromamba-2.9.0-0.tar.bz2',
    sha256: '8761c382127e6363bd9e0a2451aa3ef90d071a79133f736e2f759a3bf13040dd',
  },
  'micromamba arm64': {
    url: 'https://conda.anaconda.org/conda-forge/linux-aarch64/micromamba-2.9.0-0.tar.bz2',
    sha256: 'e705ffeed90ce0659eb546e4b1e1028c9eaf0bc9cc854867b19ac5ce0ba5852f',
  },
}

export const findDownload = (name: string, architecture: string): Download | undefined =>
  DOWNLOADS[`${name} ${architecture}`]
