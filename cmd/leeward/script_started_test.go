package main

import (
	"os"
	"regexp"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// gettingStarted is the page whose commands the scripts run.
const gettingStarted = "../../docs/start/getting-started.md"

// gettingStartedCommands runs "readme". It writes the shell blocks of the page to all.sh, with the ports replaced by $DNS, $WEB and
// $GOSSIP. It also splits the first block: serve.sh has the command that starts the server, before.sh has the commands before it, and
// after.sh has the rest.
func gettingStartedCommands(ts *testscript.TestScript, args []string) {
	want(ts, args)
	text, err := os.ReadFile(gettingStarted)
	ts.Check(err)
	blocks := regexp.MustCompile("(?s)\n```sh\n(.*?)```\n").FindAllStringSubmatch(string(text), -1)
	if len(blocks) == 0 {
		ts.Fatalf("%s has no shell blocks", gettingStarted)
	}
	ports := strings.NewReplacer("5300", ts.Getenv("DNS"), "8000", ts.Getenv("WEB"), "7946", ts.Getenv("GOSSIP"))
	all := "trap 'kill $(jobs -p)' EXIT\n"
	for _, block := range blocks {
		all += ports.Replace(block[1])
	}
	write(ts, "all.sh", all)

	before, after, ok := strings.Cut(ports.Replace(blocks[0][1]), " & server=$!\n")
	if !ok {
		ts.Fatalf("the first block of %s starts no server, but:\n%s", gettingStarted, blocks[0][1])
	}
	last := strings.LastIndex(before, "\n") + 1
	for file, commands := range map[string]string{"before.sh": before[:last], "serve.sh": "cd try\nexec " + before[last:] + "\n", "after.sh": "cd try\n" + after} {
		write(ts, file, commands)
	}
}
