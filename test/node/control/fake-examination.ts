import type { DoctorView } from '../../../src/features/doctor/spec.ts'

export const SOUND_EXAMINATION: DoctorView = {
  members: [],
  machine: { dataDir: '/home/ada/.local/share/populi', isDiskFull: false },
  warnings: [],
}
