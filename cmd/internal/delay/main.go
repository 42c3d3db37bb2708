//go:build linux

// Delay holds back the packets that are routed into a TUN device, until it is killed. It gives distances to the
// networks of shell scripts, because some kernels lack netem.
//
//	delay DEVICE DURATION
package main

import (
	"log"
	"os"
	"time"

	"leeward/cmd/internal/netns"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: delay DEVICE DURATION")
	}
	by, err := time.ParseDuration(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}

	device, err := netns.OpenTunnel(os.Args[1])
	if err != nil {
		log.Fatalf("opening the tunnel device %s: %v", os.Args[1], err)
	}
	netns.HoldBack(device, by)
}
