//go:build linux

package netns

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// OpenTunnel creates a TUN device, which exists until the file is closed.
func OpenTunnel(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)

	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// HoldBack returns each packet of a TUN device to the kernel after a delay, until the device is closed.
func HoldBack(device *os.File, by time.Duration) {
	type packet struct {
		octets []byte
		due    time.Time
	}
	queue := make(chan packet, 4096)
	go func() {
		defer close(queue)
		for {
			octets := make([]byte, 1500)
			n, err := device.Read(octets)
			if err != nil {
				return // the device is closed
			}
			queue <- packet{octets[:n], time.Now().Add(by)}
		}
	}()

	for p := range queue {
		time.Sleep(time.Until(p.due))
		_, _ = device.Write(p.octets) // fails if the device is closed
	}
}
