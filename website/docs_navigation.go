package website

import "path"

// navigation lists every page in docs/, in reading order. The sidebar, the start page, docs/README.md and the links to
// the previous and next page are all built from it. The list is returned by a function so that nothing is allocated
// until the docs are first requested.
func navigation() []group {
	return []group{
		{Title: "Start here", entries: []entry{
			{"getting-started", "Getting started", "Start a cluster and run your first task in ten minutes."},
			{"concepts", "Concepts", "Servers, nodes, tasks, routes and volumes, in one picture."},
			{"install", "Install Cube", "Set up machines over SSH, or install a package, an image or the CLI by hand."},
			{"production", "Go to production", "From one rented machine to a site with HTTPS and backups."},
			{"daily-tasks", "Daily tasks", "Short recipes, from a rollback to replacing a machine."},
			{"compose", "Run a Compose project", "Run it unchanged, bring its data, and add HTTPS and backups."},
			{"failures", "When something fails", "What users notice, how long it takes, and what to do."},
			{"troubleshooting", "Troubleshooting", "Find out why a task isn't running."},
			{"comparison", "Is Cube right for you?",
				"How Cube compares to Kubernetes, Nomad, Coolify, Uncloud and others."},
		}},
		{Title: "Guides: apps", folder: "guides", entries: []entry{
			{"ship-code", "Ship your code", "Build and upload images without a registry."},
			{"updates", "Update safely", "Roll out a new version without downtime, and roll it back."},
			{"secrets", "Secrets", "Provide passwords and keys to tasks."},
			{"scheduled-jobs", "Run a cron job", "Run batch jobs on a schedule, on demand or as an array."},
			{"logs", "Logs", "Find what an instance printed last week, or send its output to a log service."},
			{"ci", "Deploy from CI", "Copy a pipeline, and give each of your branches a preview."},
			{"coding-agents", "Coding agents", "How a coding agent writes, plans and runs a task file."},
			{"autoscaling", "Autoscaling", "Scale tasks by load or on a schedule."},
			{"examples", "Run real applications", "Copy task files for Django, WordPress, etcd, Patroni and Redis."},
			{"converting", "From Nomad or Traefik", "Convert the files that you already have."},
			{"drivers", "Drivers", "Run containers, plain programs or virtual machines."},
		}},
		{Title: "Guides: data", folder: "guides", entries: []entry{
			{"volumes", "Volumes", "Keep data across updates and reboots."},
			{"volume-backups", "Back up your data", "Back up volumes and databases, and restore them."},
			{"failover", "Fail over", "Let Cube recover a job's volumes by itself when a machine dies."},
		}},
		{Title: "Guides: traffic", folder: "guides", entries: []entry{
			{"routes", "Routes", "Publish a task under a host name, and choose who may visit it."},
			{"https", "HTTPS and edge nodes", "Choose the machines that accept visitors, and get certificates."},
			{"networking", "Networking", "Reach other tasks by name, and see which ports are open to whom."},
		}},
		{Title: "Guides: machines", folder: "guides", entries: []entry{
			{"nodes", "Nodes", "Add, drain and remove machines, and see what happens when they fail."},
			{"cluster-recovery", "Recover from a lost server", "Replace servers, or restore the cluster's own state."},
			{"upgrade", "Upgrade Cube", "Upgrade or downgrade Cube without downtime."},
			{"monitor", "Notifications and monitoring", "Hear of problems by webhook, or set up Prometheus."},
			{"ui", "Web UI", "View and manage the cluster in a browser."},
		}},
		{Title: "Guides: your team", folder: "guides", entries: []entry{
			{"access", "Access control", "Let people and programs in, give them roles, and see who changed what."},
			{"namespaces", "Namespaces", "Keep apps and environments apart."},
			{"single-sign-on", "Single sign-on", "Sign in with your organization's accounts."},
			{"security", "Security model", "What Cube does and doesn't protect against."},
		}},
		{Title: "Reference", folder: "reference", entries: []entry{
			{"promises", "What Cube promises", "What you can rely on, and where that ends."},
			{"task-file", "Task files", "All task file blocks and attributes."},
			{commandsPage, "Commands", "Every command and option."},
			{"settings", "Cluster settings", "Stores, webhooks, certificates, DNS, sign-on and scheduling."},
			{"configuration", "Agent configuration", "The settings of one machine."},
			{"api", "HTTP API", "Conventions, clients, streams, and the permission for each route."},
			{"limits", "Limits and timeouts", "How much one namespace can use, and how long Cube waits."},
		}},
		{Title: "Changes", entries: []entry{
			{"changelog", "Changelog", "What you notice after an upgrade, and what to do."},
		}},
		{Title: "Internals", folder: "internals", entries: []entry{
			{"architecture", "Architecture", "How the code is organized."},
			{"performance", "Performance", "Deployment and recovery times, what Cube costs, and how far it scales."},
			{"releasing", "Release checklist", "How maintainers build and check a release."},
		}},
	}
}

// group is a heading in the navigation, with the pages below it.
type group struct {
	Title   string
	Pages   []*page
	folder  string // below docs/; empty for the main path and the changelog
	entries []entry
}

// file returns the path of an entry's source below docs/.
func (g group) file(e entry) string { return path.Join(g.folder, e.name+".md") }

// entry describes a page. Its URL is /docs/NAME in every folder, so that moving a page breaks no bookmark.
type entry struct{ name, label, summary string }
