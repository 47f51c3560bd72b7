package containers

// system is a way to run containers, as shell scripts. $PROGRAM is its binary, and $COUNT the number of instances.
// Every container gets one published port and 32 MiB.
type system struct {
	name, program string
	agent         string // runs on every machine; empty if there is no orchestrator
	ready         string // runs on machine 1, and waits until all machines can take instances
	submit        string // runs on machine 1, and waits until the system considers the work done
}

// dockerRun returns a script that starts all containers at once. In flags, {} stands for the machine's number.
func dockerRun(flags string) string {
	return `for i in $(seq $COUNT); do echo $((i % 3 + 1)); done |
		xargs -P0 -I{} "$PROGRAM" -H "unix://$HOME/docker{}.sock" run -d -m 32m ` + flags + ` $IMAGE`
}

// docker keeps the engine's defaults.
func docker() system { return system{name: "Docker", program: "docker", submit: dockerRun("-p 8080")} }

// isolatedDocker asks the engine for what Cube asks it for: an init process, a network that separates its containers,
// and a port on only one address, which saves a proxy process. Like Cube, it creates the network on the clock.
func isolatedDocker() system {
	return system{name: "Docker with the same network and init", program: "docker",
		submit: `seq 3 | xargs -P0 -I{} "$PROGRAM" -H "unix://$HOME/docker{}.sock" \
			network create -o com.docker.network.bridge.enable_icc=false own
			` + dockerRun("--init --network own -p 10.77.0.{}::8080")}
}

func cube(program string) system {
	return system{name: "Cube", program: program,
		agent: `role=-server
			[ $me = 1 ] || { retry test -s invitation$me; role="-join 10.77.0.1 -invite-file invitation$me"; }
			exec "$PROGRAM" agent -client $role -bind 10.77.0.$me -data-dir n$me`,
		ready: `for n in 2 3; do retry "$PROGRAM" node invite -t '{{.Invitation}}' >invitation$n; done
			ready() { [ $("$PROGRAM" node status | grep -c '\bn[123] .* ready') = 3 ]; }; retry ready`,
		submit: `echo 'task "web" {
				image     = "'$IMAGE'"
				count     = '$COUNT'
				scheduler = "spread"
				port "http" { to = 8080 }
				resources {
					cpu    = 0.01
					memory = "32MiB"
				}
			}' | "$PROGRAM" run -`}
}
