"""Delays packets, on kernels without netem.

    relay.py ADDRESS…

Creates the device tunN for the Nth address. Each line of the input is a new delay in milliseconds, and gets a line as
its answer. It ends with its input.
"""

import collections
import contextlib
import fcntl
import os
import select
import socket
import struct
import sys
import time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
WAITING_MAX = 100_000
BURST = 64


def device(name):
    descriptor = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    return descriptor


def main(addresses):
    devices = {socket.inet_aton(address): device(f"tun{at}") for at, address in enumerate(addresses)}
    sources, waiting, delay = [0, *devices.values()], collections.deque(maxlen=WAITING_MAX), 0.0
    print(flush=True)
    while True:
        for source in select.select(sources, [], [], max(0, waiting[0][0] - time.monotonic()) if waiting else None)[0]:
            if source == 0:
                if not (line := os.read(0, 100)):
                    return
                delay = float(line) / 1000
                print(flush=True)
                continue
            with contextlib.suppress(BlockingIOError):
                for _ in range(BURST):
                    packet = os.read(source, 65536)
                    if packet[0] >> 4 == 4 and (target := devices.get(packet[16:20])):
                        waiting.append((time.monotonic() + delay, target, packet))
        now = time.monotonic()
        while waiting and waiting[0][0] <= now:
            _, target, packet = waiting.popleft()
            with contextlib.suppress(OSError):  # The device is not up yet.
                os.write(target, packet)


if __name__ == "__main__":
    main(sys.argv[1:])
