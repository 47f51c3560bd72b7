package command

// guess is something that people type because they know it from Compose, Docker, Kamal, Heroku, fly.io, kubectl or
// Nomad. It has either a command or advice.
type guess struct {
	// typed lists the beginnings of command lines, separated by commas. They leave out "cube" and "task", and have a
	// space for Heroku's colon. In a word, * stands for any text. A flag only matches if its command has refused it.
	typed string
	// command is what to type instead, or a flag of the same command. If it is a group, the words after the guess are
	// looked up in it.
	command string
	advice  string // one line
}

// anyCommand begins a guess that holds for every command or group. In the answer, it stands for the same one. Rows are
// skipped if it lacks the subcommand or the flag that they name.
const anyCommand = "..."

// guesses returns the one table of hints. A test checks that each guess fails, and that each hint works.
func guesses() []guess {
	return []guess{
		// Other names for groups
		{typed: "job, app, apps, compose, docker, container, stack, accessory, dyno", command: "task"},
		{typed: "allocation, allocs, instance, instances", command: "alloc"},
		{typed: "client, nodes, machine, machines, host, hosts", command: "node"},
		{typed: "servers", command: "server"},
		{typed: "secrets, var", command: "secret"},
		{typed: "volumes, vol, pvc, storage", command: "volume"},
		{typed: "images", command: "image"},
		{typed: "certs, cert, certificates, ssl, tls", command: "certificate"},
		{typed: "domains, domain, routes, ingress, url", command: "route"},
		{typed: "services, svc, dns", command: "service"},
		{typed: "deployments, rollout", command: "deployment"},
		{typed: "namespaces, ns", command: "namespace"},
		{typed: "tokens, authorizations", command: "token"},
		{typed: "auth, roles", command: "access"},
		{typed: "operator snapshot", command: "operator backup"},
		{typed: "volume snapshot, volume snapshots, volume backups, snapshots, pg backups", command: "volume backup"},

		// Deploy
		{typed: "up, deploy, redeploy, apply, create, start, boot, unpause, update, rollout deploy", command: "run"},
		{typed: "launch, new, app create, apps create", command: "task init"},
		{typed: "setup, bootstrap, provision, server bootstrap, server setup",
			advice: "To set up machines, run 'cube install USER@MACHINE'. To deploy, run 'cube run'"},
		{typed: "build, registry", advice: "'cube run' builds and uploads the images, and needs no registry"},
		{typed: "push", advice: "To deploy, run 'cube run'. To only upload an image, run 'cube image push IMAGE'"},
		{typed: "pull", command: "run -pull"},
		{typed: "diff, run -dry-run, run -plan", command: "task plan"},
		{typed: "check, lint, config validate", command: "task validate"},
		{typed: "set, edit, patch", advice: "Edit the task file or the Compose file, and run 'cube run'"},
		{typed: "rollback, undo, revert, rollout undo, releases rollback, deployment rollback, deployment undo",
			command: "task revert JOB"},
		{typed: "revert -to-revision, revert -to, revert -version",
			advice: "Put the version after the job, as in 'cube task revert shop 3'"},
		{typed: "lock", advice: "Cube has no lock, and the last run wins. To guard one, paste the last line of 'cube task plan'"},
		{typed: "releases, release, versions, rollout history, deployment history", command: "task history"},
		{typed: "promote, pipelines", advice: "To deploy staging's images, run 'cube run -from staging'. For canaries, run 'cube deployment promote JOB'"},
		{typed: "preview, previews, review, reviewapps", advice: "Run 'cube run -namespace review -preview BRANCH'. To set that up, see 'cube docs ci'"},
		{typed: "migrate, db migrate", advice: "A task's release block migrates in each deployment. To do it now, run 'cube exec -fresh TASK -- COMMAND'"},
		{typed: "deployment unblock", command: "deployment resume JOB"},
		{typed: "deployment cancel, deployment abort, cancel", command: "deployment fail JOB"},
		{typed: "run -f, run -file, run -filename, run -c, run -config, plan -f, validate -f",
			advice: "Name the file without a flag, as in 'cube run web.hcl'"},
		{typed: "run -build, run -no-build, run -wait", advice: "'cube run' builds what has changed, and waits until it is healthy"},
		{typed: "run -force, run -force-recreate", advice: "To replace instances that haven't changed, run 'cube restart JOB'"},
		{typed: "run -remove-orphans", command: "-prune"},
		{typed: "run -p, run -publish, run -image, run -name, run -v",
			advice: "Images, ports and volumes go into a task file. To create one, run 'cube task init'"},

		// Run something once. The words in angle brackets are from kindOfRunArgument.
		{typed: "run <scheduled>", advice: "To run that job now: 'cube task dispatch NAME'"},
		{typed: "run <batch>", advice: "To run that job again: 'cube restart NAME'"},
		{typed: "run <task>", advice: "To run a command in a new container: 'cube exec -fresh NAME -- COMMAND'. To deploy, name a file or nothing"},
		{typed: "run <job>", advice: "To deploy that job, run 'cube run' in its directory. For one command: 'cube exec -fresh NAME/TASK -- COMMAND'"},
		{typed: "run <other>", advice: "'cube run' deploys a file, which 'cube task init' creates. For one command: 'cube exec -fresh TASK -- COMMAND'"},
		{typed: "run -rm, run -it, run -ti, run -i, run -t, run -T, run -e, run -entrypoint, run -no-deps, debug",
			advice: "To run a command in a new container: 'cube exec -fresh TASK -- COMMAND'"},
		{typed: "compose run, docker compose run, app exec, run detached", command: "exec -fresh TASK -- COMMAND"},
		{typed: "exec -reuse", advice: "Leave it out, because only -fresh starts a new container"},
		{typed: "exec -rm", command: "-fresh"},
		{typed: "jobs, cron list, cron ls, cron status, get cronjob, get cronjobs",
			advice: "'cube status' lists all jobs, and 'cube status JOB' has the next and last runs of a scheduled one"},
		{typed: "trigger, invoke, create job, cron run, cron trigger", command: "task dispatch JOB"},
		{typed: "cron, crons, cronjob, cronjobs, schedule, scheduler",
			advice: "Add a periodic block to a batch task: see 'cube docs scheduled-jobs'. To run one now: 'cube task dispatch JOB'"},

		// Look
		{typed: "ps, ls, list, tasks, get, describe, info, details, containers, show, pods, health, checks, wait",
			command: "status"},
		{typed: "alloc list, alloc ls, status -A, status -all-namespaces", command: "status"},
		{typed: "get node, get nodes, describe node, describe nodes", command: "node status"},
		{typed: "get svc, get service, get services, service ls, service list", command: "service"},
		{typed: "get ingress, get routes, route ls, route list, route status, route show, route info, ips",
			command: "route"},
		{typed: "get secret, get secrets", command: "secret list"},
		{typed: "get pv, get pvc, get volumes", command: "volume list"},
		{typed: "get ns, get namespaces", command: "namespace list"},
		{typed: "get events, monitor, watch", command: "events"},
		{typed: "cluster-info, cluster info, cluster health", command: "cluster status"},
		{typed: "stats, metrics, usage, top pod, top pods, top node, top nodes, status -w, status -watch",
			command: "top"},
		{typed: "top *", command: "top -job JOB"},
		{typed: "events *", command: "events -job JOB"},
		{typed: "open, browse", advice: "'cube route' lists the URLs of your sites, and 'cube ui' opens the web UI"},
		{typed: "dashboard, web", command: "ui"},
		{typed: "eval, evaluation", command: "task explain -evals"},
		{typed: "eval status", command: "task explain -eval ID"},
		{typed: "alerts, notifications, webhooks", advice: "Add a notify block to the cluster's settings: see 'cube docs monitor'"},
		{typed: "doc, man, manual, guide", command: "docs"},

		// Logs
		{typed: "log, tail, attach, service logs", command: "logs"},
		{typed: "alloc logs", command: "logs -alloc ID"},
		{typed: "proxy logs", command: "route logs HOST"},
		{typed: "drains", advice: "To send logs to another service, see 'cube docs logs'"},
		{typed: "logs -previous, logs -p", advice: "To look further back, use -since, as in 'cube logs TASK -since 1h'"},
		{typed: "logs -tail, logs -t", advice: "Use -f to follow, -timestamps for times, and -tail 20 for the last lines, or -1 for all"},
		{typed: "logs -n, logs -num, logs -lines", advice: "Use -tail for the number of lines, and -namespace for a namespace"},
		{typed: "logs -g", command: "-grep"},
		{typed: "logs -no-tail", advice: "Leave it out, because only -f follows"},
		{typed: "logs -l, logs -selector, logs -r, logs -roles, logs -dyno, logs -ps, logs -all-containers",
			advice: "Name the tasks without a flag, as in 'cube logs web worker'"},

		// Stop, restart and scale
		{typed: "down, kill, pause, suspend, ps stop, ps kill", command: "stop"},
		{typed: "rm, delete, destroy, remove", advice: "To stop a job, run 'cube stop JOB'. To also delete it, run 'cube stop -purge JOB'"},
		{typed: "stop -v, stop -volumes", advice: "Volumes stay. To delete one, run 'cube volume delete VOLUME'"},
		{typed: "ps restart, rollout restart, deployment restart, alloc restart, service restart", command: "restart"},
		{typed: "accessory reboot, app reboot, machine restart", command: "restart TASK"},
		{typed: "delete pod, delete pods", command: "restart TASK -instance 0"},
		{typed: "ps scale, service scale, scale count, scale -replicas, scale -count", command: "scale TASK COUNT"},
		{typed: "scale *=* *=*", advice: "Scale one task at a time, as in 'cube scale web=2'"},
		{typed: "scale show", command: "status JOB"},
		{typed: "resize, resources, scale memory, scale vm, ps resize, ps type",
			advice: "Set memory and cpu in the task's resources block, and run 'cube run'"},
		{typed: "autoscale, ps autoscale", advice: "Add a scale block to the task: see 'cube docs autoscaling'"},
		{typed: "prune, system prune, image prune", advice: "Nodes remove unused images by themselves. To delete a pushed one, run 'cube image delete IMAGE'"},

		// Get inside
		{typed: "shell, sh, bash, ssh, console, ps exec, alloc exec", command: "exec -it TASK -- sh"},
		{typed: "copy, scp, sftp, ssh sftp, ps copy", command: "cp TASK:PATH ."},
		{typed: "forward, proxy, tunnel, port, ps forward", command: "port-forward TASK"},
		{typed: "port-forward *:*", advice: "Name the task first, as in 'cube port-forward db 15432:5432'"},
		{typed: "exec -ti, exec -interactive, exec -tty", command: "-it"},
		{typed: "exec -workdir", command: "-dir"},
		{typed: "psql, pg psql, pg connect, postgres connect, db shell, db console, db connect, dbconsole",
			advice: "Run the client in the database's task, as in 'cube exec -it db -- psql -U postgres'"},
		{typed: "pg, postgres, mysql, redis, db, database, addons",
			advice: "A database is a task with a volume: see 'cube docs production'. To connect, run 'cube port-forward TASK'"},
		{typed: "dump, pg dump, pg pull, db dump",
			advice: "Run the tool in the database's task, as in 'cube exec db -- pg_dump -U postgres DATABASE'"},

		// Variables and secrets
		{typed: "env, vars, variables, environment, configmap, set env, config set, config unset, config add",
			advice: "Edit env in the task file or the Compose file, and run 'cube run'. For a secret, run 'cube secret set SECRET'"},
		{typed: "env list, env ls, env get, env show, config get, printenv", command: "exec TASK -- printenv"},
		{typed: "config", advice: "'cube task validate' checks your file, 'cube task inspect' prints the deployed one, and 'cube secret list' lists secrets"},
		{typed: "create secret, secret rotate, secret update, secret edit", command: "secret set SECRET"},
		{typed: "delete secret", command: "secret delete SECRET"},
		{typed: "secret import, secret push", command: "secret set -from-env-file FILE"},
		{typed: "secret set -from-literal, secret set -value", advice: "'cube secret set SECRET' asks for the value, or reads it from standard input"},

		// Domains
		{typed: "expose, route add, route create, route set, route remove, route rm, route delete, redirect",
			advice: "Give the task a route block, or the Compose service x-cube: {routes: [{host: example.com, port: 80}]}, and run 'cube run'"},
		{typed: "certificate add, certificate create, certificate auto, https",
			advice: "Every route gets a certificate by itself: see 'cube certificate list'. For your own, see 'cube certificate set -h'"},
		{typed: "maintenance", command: "route maintenance on HOST"},
		{typed: "maintenance off, live", command: "route maintenance off HOST"},

		// Data
		{typed: "backup, backups, db backup, pg backup, volume dump",
			advice: "For data, run 'cube volume backup now VOLUME', and see 'cube docs volume-backups'. For the cluster's state, run 'cube operator backup now'"},
		{typed: "backup list, backup ls, backups list, backups ls", command: "volume backup list"},
		{typed: "volume backup create, volume backup capture", command: "volume backup now VOLUME"},
		{typed: "delete pvc, delete volume, volume prune", command: "volume delete VOLUME"},
		{typed: "volume backup download", command: "volume backup get VOLUME BACKUP"},
		{typed: "restore, backup restore, backups restore, volume backup restore, pg restore, db restore",
			command: "volume restore VOLUME"},

		// People
		{typed: "user, users, member, members, team, teams, orgs, invite, access add, access create",
			advice: "To add a person, run 'cube access invite PERSON -role developer'. To see who has access, run 'cube access list'"},
		{typed: "user list, user ls, users list, users ls, members list", command: "access list"},
		{typed: "user remove, user rm, user delete, users remove, members remove", command: "access revoke PERSON"},
		{typed: "access login, signin, context, config use-context", command: "login SERVER"},
		{typed: "access logout", command: "logout"},
		{typed: "access token", command: "token create TOKEN -role ci"},
		{typed: "access can-i", command: "access why PERSON run"},
		{typed: "create namespace, create ns, namespace create, namespace add, staging",
			advice: "A namespace exists once you use it, as in 'cube run -namespace staging'"},
		{typed: "namespace use, namespace switch, config set-context",
			advice: "Set the environment variable CUBE_NAMESPACE, or name one, as in 'cube status -namespace staging'"},

		// Machines
		{typed: "join, node add, node create, node join, server add, server create, server join",
			advice: "Run 'cube install USER@MACHINE' with the cluster's machines and the new one. To do it by hand, see 'cube docs nodes'"},
		{typed: "upgrade", advice: "To deploy your app, run 'cube run'. To upgrade Cube, see 'cube docs upgrade'"},
		{typed: "cordon, taint, node cordon", command: "node eligibility -disable NODE"},
		{typed: "uncordon, node uncordon", command: "node eligibility -enable NODE"},
		{typed: "reboot, node reboot, node restart, server reboot", command: "node drain -reboot NODE"},
		{typed: "node ssh, node logs, server exec, server logs",
			advice: "Cube has no shell on machines, so use ssh. For a machine's problems, run 'cube node status NODE'"},
		{typed: "completion", advice: "To set up completion for your shell, run 'cube -autocomplete-install'"},
		{typed: "reset, node uninstall", advice: "To remove Cube from a machine, run 'cube uninstall' there"},
		{typed: "server status", command: "server members"},
		{typed: "server leave, server force-leave, server remove, delete node, operator raft remove-peer",
			command: "node remove MACHINE"},

		// Verbs of many groups
		{typed: "... ls", command: "... list"},
		{typed: "... show, ... print, ... reveal", command: "... get"},
		{typed: "... ls, ... list, ... inspect, ... describe, ... show, ... info", command: "... status"},
		{typed: "... ls, ... list", command: "... members"},
		{typed: "... inspect, ... describe", command: "... get"},
		{typed: "... show, ... status, ... info, ... check", command: "... list"},
		{typed: "... add, ... new", command: "... create"},
		{typed: "... create, ... put, ... add", command: "... set"},
		{typed: "... rm, ... remove, ... unset, ... destroy, ... purge", command: "... delete"},
		{typed: "... rm, ... delete, ... destroy, ... purge", command: "... remove"},
		{typed: "... rm, ... delete, ... remove", command: "... revoke"},

		// Flags and arguments of many commands
		{typed: "... -follow, ... -w, ... -watch", command: "-f"},
		{typed: "... -d", command: "-detach"},
		{typed: "... -y, ... -confirm", command: "-yes"},
		{typed: "... -n, ... -destination, ... -environment", command: "-namespace"},
		{typed: "... -o, ... -output, ... -format", command: "-json"},
		{typed: "... -v", command: "-verbose"},
		{typed: "... -c, ... -container", command: "-part"},
		{typed: "... -index", command: "-instance"},
		{typed: "... -dry-run", command: "-plan"},
		{typed: "... -H, ... -host, ... -server, ... -context", command: "-address"},
		{typed: "... -a, ... -app", advice: "Name a job without a flag, as in 'cube logs shop'"},
		{typed: "logs deploy*/*, logs pod/*, exec deploy*/*, restart deploy*/*, scale deploy*/*, port-forward svc/*",
			advice: "Names have no kind in front. Write a job, or job/task, as in 'cube logs shop/web'"},
	}
}
