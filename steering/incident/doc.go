// Package incident turns the reports of all nodes into incidents: what went down and recovered, what operators drained,
// and which zones are not served properly. It decides which events belong together, finds the cause, and describes it.
//
// Read the files in the order in which the data flows. Nodes write reports (report.go) on pages (page.go). event.go
// turns their texts into values, timeline.go sorts them by subject, and outage.go groups the troubles. incident.go,
// words.go, address.go, cut.go and shift.go describe the result, and log.go stores it.
//
// Each node reports only its own conclusions. Nodes with the same reports show the same incidents, because the order of
// the reports does not matter. The package has no clock and does no I/O.
//
// # Terms
//
//   - A report says that one thing, such as an uplink or a zone, has changed its state. Its subject names the thing.
//   - A page is a small batch of one node's reports, in the form in which nodes exchange them.
//   - A trouble is the time from a failure or drain of one thing to its recovery.
//   - An outage is a group of troubles with one cause. An Incident describes one outage.
//   - A cut is a healthy uplink that the clients of some networks cannot use.
//   - A node retracts the reports of a failure if it saw the thing up all the time.
package incident
