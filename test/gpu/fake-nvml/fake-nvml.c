/*
 * A driver library with NVML's symbols, for tests: what it says stands in the scenario file that FAKE_NVML_SCENARIO names, which is
 * read again when it has changed, so that a test moves the world by writing a file (and renaming it into place).
 *
 *   driver 550.54.14              version of the driver, which decides that of CUDA; the last such line counts
 *   device UUID TOTAL USED NAME   a device, in order; NAME may have spaces. One that is gone is lost to whoever has opened the library
 *   set INDEX FACT NUMBER...      what the device says of itself, such as `set 0 capability 6 1`: see `facts`
 *   mig INDEX UUID TOTAL USED NAME  a part of the device INDEX, which is divided; its number is 100, of the next one 101
 *   link INDEX LINK END           an NVLink of the device, to a PCI address or to `switch`
 *   process INDEX PID USED        a compute process on the device or part INDEX
 *   graphics INDEX PID USED       a process that draws with it
 *   mps INDEX PID USED            a client of an MPS server, which only the list of those has
 *   name PID COMMAND LINE         of a process
 *   xid NUMBER INDEX CODE         a critical error; NUMBER rises, for each is told once
 *   fail FUNCTION CODE [INDEX]    FUNCTION returns CODE, for every device or for one
 *   hang FUNCTION                 FUNCTION does not return while the scenario says so
 *   crash FUNCTION                FUNCTION ends the process
 *   lists allocations NUMBER      how the memory of `cuMemAlloc` shows: 0 while its process lives, 1 never, 2 for ever, or else under this pid
 *   calls PATH                    each call appends its name to the file PATH
 *
 * FUNCTION is a name without `_v2`, `_v3`. Names, codes and sizes are facts of NVIDIA's public header. What an older library lacks is
 * left out at build time: -DWITHOUT_V3, -DWITHOUT_V2, -DWITHOUT_PROCESSES, -DWITHOUT_MEMORY, -DOLD (all that a driver of 2014 has not);
 * -DV3_ENTRY_BYTES=32 builds the one that writes longer entries than its header says. A copy named libcuda.so.1 plays CUDA.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SUCCESS 0
#define UNINITIALIZED 1
#define INVALID_ARGUMENT 2
#define NOT_SUPPORTED 3
#define NOT_FOUND 6
#define INSUFFICIENT_SIZE 7
#define TIMEOUT 10
#define GPU_IS_LOST 15

#define DEVICES_MAX 16
#define PARTS_MAX 16
#define FIRST_PART 100
#define PROCESSES_MAX 4096
#define OTHERS_MAX 64

#ifndef V3_ENTRY_BYTES
#define V3_ENTRY_BYTES 24
#endif

typedef unsigned long long u64;

/* In the order in which they are told. */
enum fact { CAPABILITY, UTILIZATION, TEMPERATURE, THRESHOLDS, POWER, CLOCKS, ECC, RETIRED, ROWS, LIMITS, SPEEDS, ENERGY, CODERS, VRAM, REPLAYS, TENSOR, RESERVED, PEAK, MODE, FACTS };
static const struct { const char *name; u64 usual[4]; } facts[FACTS] = {
  {"capability", {8, 9}},      /* major, minor */
  {"utilization", {0, 0}},     /* percent: kernels, memory */
  {"temperature", {40}},       /* degrees */
  {"thresholds", {90, 95}},    /* degrees: slowdown, shutdown */
  {"power", {20000, 450000}},  /* mW: used, limit */
  {"clocks", {0}},             /* bits of nvmlClocksEventReasons */
  {"ecc", {0, 0, 0, 0}},       /* volatile corrected and uncorrected, aggregate corrected and uncorrected */
  {"retired", {0, 0, 0}},      /* pages: corrected, uncorrected, pending */
  {"rows", {0, 0, 0, 0}},      /* corrected, uncorrected, pending, failed */
  {"limits", {45, 2, 5}},      /* degrees: left to the limit, slowdown and shutdown above it */
  {"speeds", {2520, 10501}},   /* MHz: multiprocessors, memory */
  {"energy", {5000000}},       /* mJ */
  {"coders", {0, 0}},          /* percent: encoder, decoder */
  {"vram", {48}},              /* degrees of the memory */
  {"replays", {0}},            /* over PCIe */
  {"tensor", {0}},             /* percent of the time */
  {"reserved", {0}},           /* bytes of the used memory that the driver has for itself */
  {"peak", {0}},               /* cores, highest MHz of multiprocessors and of memory, bits of the bus */
  {"mode", {0}},               /* nvmlComputeMode_t: 2 is prohibited, 3 exclusive */
};

struct device { char uuid[96]; u64 total, used; char name[96]; u64 facts[FACTS][4]; };
struct part { unsigned device; struct device it; };
struct process { char verb[12]; unsigned where, pid; u64 used; };
struct name { unsigned pid; char line[256]; };
struct link { unsigned device, number; char end[32]; };
struct xid { u64 number; unsigned device; u64 code; };
struct rule { char verb[8], function[64]; int code; long device; };

static struct device devices[DEVICES_MAX];
static struct part parts[PARTS_MAX];
static struct process processes[PROCESSES_MAX];
static struct name names[OTHERS_MAX];
static struct link links[OTHERS_MAX];
static struct xid xids[OTHERS_MAX];
static struct rule rules[OTHERS_MAX];
static unsigned device_count, part_count, process_count, name_count, link_count, xid_count, rule_count;
static char driver_version[80], calls_path[512];
static int is_open;

/* What a handle points to: a device as it was called when the library was opened. It never sees another one. */
struct seen { char uuid[96]; long index; };
static struct seen seen[DEVICES_MAX + PARTS_MAX];
static unsigned seen_count;
static void read_line(const char *line) {
  struct device *device = &devices[device_count % DEVICES_MAX];
  struct part *part = &parts[part_count % PARTS_MAX];
  struct process *process = &processes[process_count % PROCESSES_MAX];
  struct name *name = &names[name_count % OTHERS_MAX];
  struct link *link = &links[link_count % OTHERS_MAX];
  struct xid *xid = &xids[xid_count % OTHERS_MAX];
  struct rule *rule = &rules[rule_count % OTHERS_MAX];
  char fact[16];
  unsigned index;
  u64 value[4] = {0};
  if (sscanf(line, "driver %79s", driver_version) == 1) return;
  if (sscanf(line, "calls %511s", calls_path) == 1) return;
  if (sscanf(line, "device %95s %llu %llu %95[^\n]", device->uuid, &device->total, &device->used, device->name) == 4) {
    for (int at = 0; at < FACTS; at++) memcpy(device->facts[at], facts[at].usual, sizeof value);
    device_count++;
  } else if (sscanf(line, "set %u %15s %llu %llu %llu %llu", &index, fact, value, value + 1, value + 2, value + 3) >= 3) {
    for (int at = 0; at < FACTS; at++)
      if (strcmp(fact, facts[at].name) == 0) memcpy(devices[index % DEVICES_MAX].facts[at], value, sizeof value);
  } else if (sscanf(line, "mig %u %95s %llu %llu %95[^\n]", &part->device, part->it.uuid, &part->it.total, &part->it.used, part->it.name) == 5)
    part_count++;
  else if (sscanf(line, "name %u %255[^\n]", &name->pid, name->line) == 2)
    name_count++;
  else if (sscanf(line, "link %u %u %31s", &link->device, &link->number, link->end) == 3)
    link_count++;
  else if (sscanf(line, "xid %llu %u %llu", &xid->number, &xid->device, &xid->code) == 3)
    xid_count++;
  else if (sscanf(line, "%11s %u %u %llu", process->verb, &process->where, &process->pid, &process->used) == 4)
    process_count++;
  else {
    rule->device = -1;
    rule->code = 0;
    if (sscanf(line, "%7s %63s %d %ld", rule->verb, rule->function, &rule->code, &rule->device) >= 2) rule_count++;
  }
}

static void read_scenario(void) {
  static struct stat last;
  const char *path = getenv("FAKE_NVML_SCENARIO");
  struct stat now;
  FILE *file;
  char line[1024];
  if (path == NULL || stat(path, &now) != 0) return;
  if (now.st_ino == last.st_ino && now.st_size == last.st_size && now.st_mtim.tv_sec == last.st_mtim.tv_sec &&
      now.st_mtim.tv_nsec == last.st_mtim.tv_nsec)
    return;
  file = fopen(path, "r");
  if (file == NULL) return;
  last = now;
  device_count = part_count = process_count = name_count = link_count = xid_count = rule_count = 0;
  strcpy(driver_version, "000.00");
  calls_path[0] = 0;
  while (fgets(line, sizeof line, file) != NULL) read_line(line);
  fclose(file);
}

static const struct rule *rule_for(const char *verb, const char *function, long device) {
  for (unsigned at = 0; at < rule_count; at++) {
    const struct rule *rule = &rules[at];
    if (strcmp(rule->verb, verb) == 0 && strcmp(rule->function, function) == 0 &&
        (rule->device < 0 || rule->device == device))
      return rule;
  }
  return NULL;
}

/* Every call begins here: what the scenario says about it. */
static int enter(const char *function, long device) {
  const struct rule *rule;
  read_scenario();
  if (calls_path[0] != 0) {
    FILE *calls = fopen(calls_path, "a");
    if (calls != NULL) {
      fprintf(calls, "%s\n", function);
      fclose(calls);
    }
  }
  while (rule_for("hang", function, device) != NULL) {
    usleep(5000);
    read_scenario();
  }
  if (rule_for("crash", function, device) != NULL) raise(SIGKILL);
  rule = rule_for("fail", function, device);
  if (rule != NULL) return rule->code;
  return is_open || strcmp(function, "nvmlInit") == 0 ? SUCCESS : UNINITIALIZED;
}

/* The same for a call about a device, which may be gone. */
static int enter_device(const char *function, const struct seen *handle, const struct device **device) {
  int code = enter(function, handle->index);
  *device = NULL;
  for (unsigned at = 0; at < device_count; at++)
    if (strcmp(devices[at].uuid, handle->uuid) == 0) *device = &devices[at];
  for (unsigned at = 0; at < part_count; at++)
    if (strcmp(parts[at].it.uuid, handle->uuid) == 0) *device = &parts[at].it;
  return code != SUCCESS ? code : *device == NULL ? GPU_IS_LOST : SUCCESS;
}

static int answer(char *to, unsigned length, const char *text) {
  if (strlen(text) + 1 > length) return INSUFFICIENT_SIZE;
  strcpy(to, text);
  return SUCCESS;
}

/* One number of a fact. */
static int tell(const char *function, const struct seen *handle, enum fact fact, int at, unsigned *to) {
  const struct device *device;
  int code = enter_device(function, handle, &device);
  if (code == SUCCESS) *to = device->facts[fact][at];
  return code;
}

int nvmlInit_v2(void) {
  int code = enter("nvmlInit", -1);
  if (code != SUCCESS) return code;
  is_open++;
  seen_count = 0;
  for (; seen_count < device_count; seen_count++) {
    strcpy(seen[seen_count].uuid, devices[seen_count].uuid);
    seen[seen_count].index = seen_count;
  }
  return SUCCESS;
}

int nvmlShutdown(void) {
  int code = enter("nvmlShutdown", -1);
  if (code == SUCCESS) is_open--;
  return code;
}

const char *nvmlErrorString(int code) {
  switch (code) {
    case 3: return "Not Supported";
    case 9: return "Driver Not Loaded";
    case 13: return "Function Not Found";
    case 15: return "GPU is lost";
    case 18: return "Driver/library version mismatch";
    case 999: return "Unknown Error";
    default: return "some error";
  }
}

int nvmlSystemGetDriverVersion(char *version, unsigned length) {
  int code = enter("nvmlSystemGetDriverVersion", -1);
  return code != SUCCESS ? code : answer(version, length, driver_version);
}

int nvmlSystemGetNVMLVersion(char *version, unsigned length) {
  int code = enter("nvmlSystemGetNVMLVersion", -1);
  return code != SUCCESS ? code : answer(version, length, "12.550.54.14");
}

int nvmlSystemGetProcessName(unsigned pid, char *name, unsigned length) {
  int code = enter("nvmlSystemGetProcessName", -1);
  if (code != SUCCESS) return code;
  for (unsigned at = 0; at < name_count; at++)
    if (names[at].pid == pid) {
      snprintf(name, length, "%s", names[at].line);
      return SUCCESS;
    }
  return NOT_FOUND;
}

int nvmlDeviceGetCount_v2(unsigned *count) {
  int code = enter("nvmlDeviceGetCount", -1);
  *count = 0;
  for (unsigned at = 0; at < seen_count; at++) *count += seen[at].index < FIRST_PART;
  return code;
}

int nvmlDeviceGetHandleByIndex_v2(unsigned index, struct seen **handle) {
  int code = enter("nvmlDeviceGetHandleByIndex", index);
  if (code != SUCCESS) return code;
  if (index >= seen_count) return INVALID_ARGUMENT;
  *handle = &seen[index];
  return SUCCESS;
}

int nvmlDeviceGetUUID(const struct seen *handle, char *uuid, unsigned length) {
  const struct device *device;
  int code = enter_device("nvmlDeviceGetUUID", handle, &device);
  return code != SUCCESS ? code : answer(uuid, length, device->uuid);
}

int nvmlDeviceGetName(const struct seen *handle, char *name, unsigned length) {
  const struct device *device;
  int code = enter_device("nvmlDeviceGetName", handle, &device);
  return code != SUCCESS ? code : answer(name, length, device->name);
}

#ifndef WITHOUT_MEMORY
int nvmlDeviceGetMemoryInfo(const struct seen *handle, u64 *memory) {
  const struct device *device;
  int code = enter_device("nvmlDeviceGetMemoryInfo", handle, &device);
  if (code != SUCCESS) return code;
  memory[0] = device->total;
  memory[1] = device->total - device->used;
  memory[2] = device->used;
  return SUCCESS;
}
#endif

int nvmlDeviceGetTemperature(const struct seen *handle, unsigned sensor, unsigned *degrees) {
  return sensor != 0 ? INVALID_ARGUMENT : tell("nvmlDeviceGetTemperature", handle, TEMPERATURE, 0, degrees);
}

int nvmlDeviceGetTemperatureThreshold(const struct seen *handle, unsigned kind, unsigned *degrees) {
  return tell("nvmlDeviceGetTemperatureThreshold", handle, THRESHOLDS, kind == 1 ? 0 : 1, degrees);
}

int nvmlDeviceGetMarginTemperature(const struct seen *handle, unsigned *margin) {
  if (margin[0] != (8 | 1 << 24)) return INVALID_ARGUMENT;
  return tell("nvmlDeviceGetMarginTemperature", handle, LIMITS, 0, margin + 1);
}

/* nvmlFieldValue_t: id, 24 bytes of scope, times and type, a code, and the value. */
int nvmlDeviceGetFieldValues(const struct seen *handle, int count, int *field) {
  unsigned above = 0;
  if (count != 1) return INVALID_ARGUMENT;
  field[7] = field[0] != 193 && field[0] != 194 ? NOT_SUPPORTED : SUCCESS;
  if (field[0] == 82) {
    field[7] = SUCCESS;
    return tell("nvmlDeviceGetFieldValues", handle, VRAM, 0, (unsigned *)field + 8);
  }
  int code = tell("nvmlDeviceGetFieldValues", handle, LIMITS, field[0] == 194 ? 1 : 2, &above);
  field[8] = -(int)above;
  return code;
}

int nvmlDeviceGetComputeMode(const struct seen *handle, unsigned *mode) {
  return tell("nvmlDeviceGetComputeMode", handle, MODE, 0, mode);
}

int nvmlDeviceGetPowerUsage(const struct seen *handle, unsigned *milliwatts) {
  return tell("nvmlDeviceGetPowerUsage", handle, POWER, 0, milliwatts);
}

int nvmlDeviceGetEnforcedPowerLimit(const struct seen *handle, unsigned *milliwatts) {
  return tell("nvmlDeviceGetEnforcedPowerLimit", handle, POWER, 1, milliwatts);
}

int nvmlDeviceGetUtilizationRates(const struct seen *handle, unsigned *percent) {
  int code = tell("nvmlDeviceGetUtilizationRates", handle, UTILIZATION, 0, percent);
  return code != SUCCESS ? code : tell("nvmlDeviceGetUtilizationRates", handle, UTILIZATION, 1, percent + 1);
}

int nvmlDeviceGetTotalEccErrors(const struct seen *handle, unsigned kind, unsigned since, u64 *count) {
  const struct device *device;
  int code = enter_device("nvmlDeviceGetTotalEccErrors", handle, &device);
  if (code == SUCCESS) *count = device->facts[ECC][2 * since + kind];
  return code;
}

static int clocks(const char *function, const struct seen *handle, u64 *bits) {
  const struct device *device;
  int code = enter_device(function, handle, &device);
  if (code == SUCCESS) *bits = device->facts[CLOCKS][0];
  return code;
}

int nvmlDeviceGetCurrentClocksThrottleReasons(const struct seen *handle, u64 *bits) {
  return clocks("nvmlDeviceGetCurrentClocksThrottleReasons", handle, bits);
}

#ifndef OLD
/* The last critical error that was told. */
static u64 told;

/* nvmlPciInfo_t */
static void write_pci(unsigned char *info, const char *address, unsigned id) {
  memset(info, 0, 68);
  memcpy(info + 28, &id, 4);
  strncpy((char *)info + 36, address, 31);
}

/* Each branch of the driver with the CUDA version that came with it, from the release notes of NVIDIA's CUDA Toolkit. */
static const int branches[][2] = {
  {450, 11000}, {455, 11010}, {460, 11020}, {465, 11030}, {470, 11040}, {495, 11050}, {510, 11060}, {515, 11070},
  {520, 11080}, {525, 12000}, {530, 12010}, {535, 12020}, {545, 12030}, {550, 12040}, {555, 12050}, {560, 12060},
  {565, 12070}, {570, 12080}, {575, 12090}, {580, 13000}, {590, 13010}, {595, 13020}, {610, 13030},
};

int nvmlSystemGetCudaDriverVersion_v2(int *version) {
  int code = enter("nvmlSystemGetCudaDriverVersion", -1);
  *version = 10020;
  for (unsigned at = 0; at < sizeof branches / sizeof *branches; at++)
    if (atoi(driver_version) >= branches[at][0]) *version = branches[at][1];
  return code;
}

int nvmlDeviceGetPciInfo_v3(const struct seen *handle, unsigned char *info) {
  const struct device *device;
  int code = enter_device("nvmlDeviceGetPciInfo", handle, &device);
  char address[32];
  if (code != SUCCESS) return code;
  snprintf(address, sizeof address, "00000000:%02lX:00.0", handle->index + 1);
  write_pci(info, address, 0x268410de);
  return SUCCESS;
}

int nvmlDeviceGetCudaComputeCapability(const struct seen *handle, int *major, int *minor) {
  int code = tell("nvmlDeviceGetCudaComputeCapability", handle, CAPABILITY, 0, (unsigned *)major);
  return code != SUCCESS ? code : tell("nvmlDeviceGetCudaComputeCapability", handle, CAPABILITY, 1, (unsigned *)minor);
}

#ifndef WITHOUT_MEMORY
/* nvmlMemory_v2_t: version, total, reserved, free, used */
int nvmlDeviceGetMemoryInfo_v2(const struct seen *handle, u64 *memory) {
  const struct device *device;
  int code = enter_device("nvmlDeviceGetMemoryInfo", handle, &device);
  if ((unsigned)memory[0] != (40 | 2 << 24)) return INVALID_ARGUMENT;
  if (code != SUCCESS) return code;
  memory[1] = device->total;
  memory[2] = device->facts[RESERVED][0];
  memory[3] = device->total - device->used;
  memory[4] = device->used - device->facts[RESERVED][0];
  return SUCCESS;
}
#endif

int nvmlDeviceGetClockInfo(const struct seen *handle, unsigned kind, unsigned *mhz) {
  if (kind != 1 && kind != 2) return INVALID_ARGUMENT;
  return tell("nvmlDeviceGetClockInfo", handle, SPEEDS, kind - 1, mhz);
}

int nvmlDeviceGetNumGpuCores(const struct seen *handle, unsigned *cores) {
  return tell("nvmlDeviceGetNumGpuCores", handle, PEAK, 0, cores);
}

int nvmlDeviceGetMaxClockInfo(const struct seen *handle, unsigned kind, unsigned *mhz) {
  if (kind != 1 && kind != 2) return INVALID_ARGUMENT;
  return tell("nvmlDeviceGetMaxClockInfo", handle, PEAK, kind, mhz);
}

int nvmlDeviceGetMemoryBusWidth(const struct seen *handle, unsigned *bits) {
  return tell("nvmlDeviceGetMemoryBusWidth", handle, PEAK, 3, bits);
}

int nvmlDeviceGetTotalEnergyConsumption(const struct seen *handle, u64 *millijoules) {
  const struct device *device;
  int code = enter_device("nvmlDeviceGetTotalEnergyConsumption", handle, &device);
  if (code == SUCCESS) *millijoules = device->facts[ENERGY][0];
  return code;
}

int nvmlDeviceGetEncoderUtilization(const struct seen *handle, unsigned *percent, unsigned *period) {
  *period = 167000;
  return tell("nvmlDeviceGetEncoderUtilization", handle, CODERS, 0, percent);
}

int nvmlDeviceGetDecoderUtilization(const struct seen *handle, unsigned *percent, unsigned *period) {
  *period = 167000;
  return tell("nvmlDeviceGetDecoderUtilization", handle, CODERS, 1, percent);
}

int nvmlDeviceGetPcieReplayCounter(const struct seen *handle, unsigned *count) {
  return tell("nvmlDeviceGetPcieReplayCounter", handle, REPLAYS, 0, count);
}

int nvmlDeviceGetGpuInstanceId(const struct seen *handle, unsigned *id) {
  *id = handle->index - FIRST_PART + 1;
  return handle->index < FIRST_PART ? INVALID_ARGUMENT : enter("nvmlDeviceGetGpuInstanceId", handle->index);
}

/* Samples of the tensor cores: each belongs to a device, and the second one is the later one. */
struct sample { const struct seen *handle; u64 number; };
static u64 sample_number;

int nvmlGpmQueryDeviceSupport(const struct seen *handle, unsigned *support) {
  int code = enter("nvmlGpmQueryDeviceSupport", handle->index);
  if (support[0] != 1) return INVALID_ARGUMENT;
  support[1] = 1;
  return code;
}

int nvmlGpmSampleAlloc(struct sample **sample) {
  *sample = calloc(1, sizeof **sample);
  return enter("nvmlGpmSampleAlloc", -1);
}

int nvmlGpmSampleFree(struct sample *sample) {
  free(sample);
  return enter("nvmlGpmSampleFree", -1);
}

int nvmlGpmSampleGet(const struct seen *handle, struct sample *sample) {
  sample->handle = handle;
  sample->number = ++sample_number;
  return enter("nvmlGpmSampleGet", handle->index);
}

struct metrics {
  unsigned version, count;
  const struct sample *one, *other;
  struct { unsigned id; int code; double value; const char *texts[3]; } metric;
};

int nvmlGpmMetricsGet(struct metrics *metrics) {
  unsigned percent = 0;
  if (metrics->version != 1 || metrics->count != 1 || metrics->metric.id != 5) return INVALID_ARGUMENT;
  if (metrics->one->handle != metrics->other->handle || metrics->one->number >= metrics->other->number) return INVALID_ARGUMENT;
  metrics->metric.code = tell("nvmlGpmMetricsGet", metrics->other->handle, TENSOR, 0, &percent);
  metrics->metric.value = percent;
  return SUCCESS;
}

int nvmlDeviceGetCurrentClocksEventReasons(const struct seen *handle, u64 *bits) {
  return clocks("nvmlDeviceGetCurrentClocksEventReasons", handle, bits);
}

int nvmlDeviceGetRetiredPages(const struct seen *handle, unsigned cause, unsigned *count, u64 *addresses) {
  unsigned room = *count;
  int code = tell("nvmlDeviceGetRetiredPages", handle, RETIRED, cause, count);
  (void)addresses;
  return code != SUCCESS ? code : *count > room ? INSUFFICIENT_SIZE : SUCCESS;
}

int nvmlDeviceGetRetiredPagesPendingStatus(const struct seen *handle, unsigned *is_pending) {
  return tell("nvmlDeviceGetRetiredPagesPendingStatus", handle, RETIRED, 2, is_pending);
}

int nvmlDeviceGetRemappedRows(const struct seen *handle, unsigned *corrected, unsigned *uncorrected, unsigned *pending, unsigned *failed) {
  unsigned *to[4] = {corrected, uncorrected, pending, failed};
  int code = SUCCESS;
  for (int at = 0; at < 4 && code == SUCCESS; at++) code = tell("nvmlDeviceGetRemappedRows", handle, ROWS, at, to[at]);
  return code;
}

int nvmlDeviceGetMigMode(const struct seen *handle, unsigned *mode, unsigned *pending) {
  const struct device *device;
  int code = enter_device("nvmlDeviceGetMigMode", handle, &device);
  *mode = 0;
  for (unsigned at = 0; at < part_count; at++) *mode |= parts[at].device == handle->index;
  *pending = *mode;
  return code;
}

int nvmlDeviceGetMaxMigDeviceCount(const struct seen *handle, unsigned *count) {
  *count = 7;
  return enter("nvmlDeviceGetMaxMigDeviceCount", handle->index);
}

int nvmlDeviceGetMigDeviceHandleByIndex(const struct seen *handle, unsigned index, struct seen **part) {
  int code = enter("nvmlDeviceGetMigDeviceHandleByIndex", handle->index);
  if (code != SUCCESS) return code;
  for (unsigned at = 0; at < part_count; at++) {
    if (parts[at].device != handle->index || index-- != 0) continue;
    *part = &seen[DEVICES_MAX + at];
    strcpy((*part)->uuid, parts[at].it.uuid);
    (*part)->index = FIRST_PART + at;
    return SUCCESS;
  }
  return NOT_FOUND;
}

static const struct link *link_of(const struct seen *handle, unsigned number) {
  for (unsigned at = 0; at < link_count; at++)
    if (links[at].device == handle->index && links[at].number == number) return &links[at];
  return NULL;
}

int nvmlDeviceGetNvLinkState(const struct seen *handle, unsigned number, unsigned *is_active) {
  const struct device *device;
  int code = enter_device("nvmlDeviceGetNvLinkState", handle, &device);
  if (code != SUCCESS) return code;
  *is_active = link_of(handle, number) != NULL;
  return number == 0 && !*is_active ? NOT_SUPPORTED : number >= 18 ? INVALID_ARGUMENT : SUCCESS;
}

int nvmlDeviceGetNvLinkRemoteDeviceType(const struct seen *handle, unsigned number, unsigned *type) {
  const struct link *link = link_of(handle, number);
  *type = link != NULL && strcmp(link->end, "switch") == 0 ? 2 : 0;
  return enter("nvmlDeviceGetNvLinkRemoteDeviceType", handle->index);
}

int nvmlDeviceGetNvLinkRemotePciInfo_v2(const struct seen *handle, unsigned number, unsigned char *info) {
  int code = enter("nvmlDeviceGetNvLinkRemotePciInfo", handle->index);
  const struct link *link = link_of(handle, number);
  if (code == SUCCESS && link != NULL) write_pci(info, link->end, 0);
  return code;
}

/* Neighbours are behind one switch, and everybody else at the other end of the machine. */
int nvmlDeviceGetTopologyCommonAncestor(const struct seen *one, const struct seen *other, unsigned *level) {
  *level = other->index - one->index == 1 ? 10 : 50;
  return enter("nvmlDeviceGetTopologyCommonAncestor", one->index);
}

/* What happened before is not told. */
int nvmlEventSetCreate(void **set) {
  *set = &told;
  read_scenario();
  for (unsigned at = 0; at < xid_count; at++)
    if (xids[at].number > told) told = xids[at].number;
  return enter("nvmlEventSetCreate", -1);
}

int nvmlEventSetFree(void *set) {
  (void)set;
  return enter("nvmlEventSetFree", -1);
}

int nvmlDeviceRegisterEvents(const struct seen *handle, u64 types, void *set) {
  int code = enter("nvmlDeviceRegisterEvents", handle->index);
  (void)set;
  return code != SUCCESS ? code : types == 8 ? SUCCESS : NOT_SUPPORTED;
}

int nvmlEventSetWait_v2(void *set, u64 *event, unsigned timeout) {
  int code = enter("nvmlEventSetWait", -1);
  (void)set;
  if (code != SUCCESS) return code;
  for (unsigned at = 0; at < xid_count; at++) {
    if (xids[at].number <= told) continue;
    told = xids[at].number;
    event[0] = (u64)(size_t)&seen[xids[at].device];
    event[1] = 8;
    event[2] = xids[at].code;
    event[3] = ~0ull;
    return SUCCESS;
  }
  usleep(1000 * timeout);
  return TIMEOUT;
}
#endif

#ifndef WITHOUT_PROCESSES
static int list(const char *function, const struct seen *handle, unsigned *count, unsigned char *entries, unsigned entry_bytes) {
  const struct device *device;
  int code = enter_device(function, handle, &device);
  const char *verb = strcmp(function, "nvmlDeviceGetGraphicsRunningProcesses") == 0     ? "graphics"
                     : strcmp(function, "nvmlDeviceGetMPSComputeRunningProcesses") == 0 ? "mps"
                                                                                        : "process";
  unsigned room = *count, found = 0;
  const unsigned none = 0xffffffff;
  if (code != SUCCESS) return code;
  for (unsigned at = 0; at < process_count; at++) {
    const struct process *process = &processes[at];
    unsigned char *entry = entries + (size_t)found * entry_bytes;
    const struct rule *shown = rule_for("lists", "allocations", -1);
    int how = shown == NULL ? 0 : shown->code, is_allocation = strcmp(process->verb, "allocation") == 0;
    if (process->where != handle->index || strcmp(is_allocation ? "process" : process->verb, verb) != 0) continue;
    if (is_allocation && (how == 1 || (how != 2 && kill(process->pid, 0) != 0))) continue;
    found++;
    if (found > room) continue;
    memset(entry, 0, entry_bytes);
    memcpy(entry, is_allocation && how > 2 ? (const unsigned *)&how : &process->pid, 4);
    memcpy(entry + 8, &process->used, 8);
    if (entry_bytes >= 24) {
      memcpy(entry + 16, &none, 4);
      memcpy(entry + 20, &none, 4);
    }
  }
  *count = found;
  return found > room ? INSUFFICIENT_SIZE : SUCCESS;
}

#define LISTS(suffix, entry_bytes)                                                                                            \
  int nvmlDeviceGetComputeRunningProcesses##suffix(const struct seen *handle, unsigned *count, unsigned char *entries) {      \
    return list("nvmlDeviceGetComputeRunningProcesses", handle, count, entries, entry_bytes);                                 \
  }                                                                                                                           \
  int nvmlDeviceGetGraphicsRunningProcesses##suffix(const struct seen *handle, unsigned *count, unsigned char *entries) {     \
    return list("nvmlDeviceGetGraphicsRunningProcesses", handle, count, entries, entry_bytes);                                \
  }                                                                                                                           \
  int nvmlDeviceGetMPSComputeRunningProcesses##suffix(const struct seen *handle, unsigned *count, unsigned char *entries) {   \
    return list("nvmlDeviceGetMPSComputeRunningProcesses", handle, count, entries, entry_bytes);                              \
  }

LISTS(, 16)
#ifndef WITHOUT_V2
LISTS(_v2, 24)
#endif
#ifndef WITHOUT_V3
LISTS(_v3, V3_ENTRY_BYTES)
#endif
#endif

/* The calls of CUDA's driver API, with the signatures of cuda.h. A device is its index, and a context its device. */
static long current;

static int cuda(const char *function) {
  is_open = 1;
  return enter(function, -1);
}

int cuInit(unsigned flags) { return flags != 0 ? 1 : cuda("cuInit"); }

int cuDeviceGet(int *device, int ordinal) {
  char visible[1024];
  const char *given = getenv("CUDA_VISIBLE_DEVICES"), *name;
  snprintf(visible, sizeof visible, "%s", given == NULL ? "0" : given);
  for (name = strtok(visible, ","); name != NULL && ordinal > 0; ordinal--) name = strtok(NULL, ",");
  if (name == NULL) return 101;
  *device = atoi(name);
  for (unsigned at = 0; at < device_count; at++)
    if (strcmp(devices[at].uuid, name) == 0) *device = at;
  return cuda("cuDeviceGet");
}

int cuDevicePrimaryCtxRetain(void **context, int device) {
  *context = &devices[device];
  return cuda("cuDevicePrimaryCtxRetain");
}

int cuCtxSetCurrent(struct device *context) {
  current = context - devices;
  return cuda("cuCtxSetCurrent");
}

/* Appends the allocation to the scenario, where the library of the node finds it. */
int cuMemAlloc_v2(u64 *memory, size_t bytes) {
  int code = cuda("cuMemAlloc");
  FILE *file = code == SUCCESS ? fopen(getenv("FAKE_NVML_SCENARIO"), "a") : NULL;
  if (file == NULL) return code;
  fprintf(file, "allocation %ld %d %zu\n", current, getpid(), bytes);
  *memory = 0x7f0000000000;
  return fclose(file);
}

int cuMemsetD8_v2(u64 memory, unsigned char value, size_t bytes) {
  return memory != 0x7f0000000000 || value == 0 || bytes == 0 ? 1 : cuda("cuMemsetD8");
}

int cuCtxSynchronize(void) { return cuda("cuCtxSynchronize"); }
