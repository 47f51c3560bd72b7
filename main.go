// Cube runs tasks on a cluster of machines. This binary contains the server, the client and the CLI.
package main

import (
	"os"
	_ "time/tzdata" // Embed the time zone database for systems that don't have one.

	"cube/command"
)

func main() {
	os.Exit(command.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
