// Package colos runs a cluster of six colos behind three upstreams, with the round trips of the Internet between them.
// Each colo is a host with a node, and with a web server in each uplink. It needs Linux and root.
//
// layout_linux.go has the network and the files of the nodes, cluster_linux.go runs them, calm_linux.go checks that
// nothing is wrong, and faults_linux.go measures failovers.
package colos
