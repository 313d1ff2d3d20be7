/*
 * Two new network namespaces, joined by tun devices with a delay, a rate, a queue and a loss. Many kernels lack `netem`.
 *
 * Usage: slow-link ROUND_TRIP_MS UP_MBIT DOWN_MBIT QUEUE_MS LOSS_PERCENT
 *
 * It prints the file descriptors of the namespaces, answers each line of input with the bytes that went up and down, and ends with its input.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define PACKETS_MAX 16384

struct packet { double due; ssize_t size; char bytes[1500]; };
/* The packets that were read from `tun`, on their way to the other side. */
static struct way { int namespace, tun; double rate, free_at; long long bytes; unsigned first, next; struct packet packets[PACKETS_MAX]; } ways[2];

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void make_end(struct way *way, const char *mbit) {
  struct ifreq device = {.ifr_name = "wan", .ifr_flags = IFF_TUN | IFF_NO_PI};
  if (unshare(CLONE_NEWNET) < 0 || (way->namespace = open("/proc/self/ns/net", O_RDONLY)) < 0 ||
      (way->tun = open("/dev/net/tun", O_RDWR | O_NONBLOCK)) < 0 || ioctl(way->tun, TUNSETIFF, &device) < 0) {
    perror("a network namespace with a tun device");
    exit(1);
  }
  way->rate = atof(mbit) * 1e6 / 8;
}

int main(int count, char **arguments) {
  if (count != 6) return 2;
  double delay = atof(arguments[1]) / 2e3, queue = atof(arguments[4]) / 1e3, loss = atof(arguments[5]) / 100;
  for (int side = 0; side < 2; side++) make_end(&ways[side], arguments[2 + side]);
  dprintf(1, "%d %d\n", ways[0].namespace, ways[1].namespace);
  for (;;) {
    double wait = 1;
    for (int side = 0; side < 2; side++) {
      struct way *way = &ways[side];
      struct packet *packet;
      for (;;) {
        packet = &way->packets[way->next % PACKETS_MAX];
        if ((packet->size = read(way->tun, packet->bytes, sizeof packet->bytes)) <= 0) break;
        double time = now();
        way->bytes += packet->size;
        if (way->free_at < time) way->free_at = time;
        if (way->free_at - time > queue || drand48() < loss || way->next - way->first == PACKETS_MAX - 1) continue;
        way->free_at += packet->size / way->rate;
        packet->due = way->free_at + delay;
        way->next++;
      }
      for (; way->first != way->next; way->first++) {
        packet = &way->packets[way->first % PACKETS_MAX];
        double left = packet->due - now();
        if (left > 0) {
          if (left < wait) wait = left;
          break;
        }
        if (write(ways[1 - side].tun, packet->bytes, packet->size) < 0) continue;
      }
    }
    struct pollfd polled[] = {{0, POLLIN, 0}, {ways[0].tun, POLLIN, 0}, {ways[1].tun, POLLIN, 0}};
    ppoll(polled, 3, &(struct timespec){.tv_sec = wait, .tv_nsec = (wait - (int)wait) * 1e9}, NULL);
    char line;
    if (polled[0].revents == 0) continue;
    if (read(0, &line, 1) <= 0) return 0;
    dprintf(1, "%lld %lld\n", ways[0].bytes, ways[1].bytes);
  }
}
