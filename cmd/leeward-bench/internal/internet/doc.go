// Package internet connects network namespaces as distant hosts. This process carries each packet, so it can delay,
// count and drop them. No packet leaves these namespaces. It needs Linux and root.
package internet
