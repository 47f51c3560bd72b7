// Package wait follows a change until it has taken effect. It owns the progress display, the decision when a wait has
// succeeded, failed or timed out, and the advice that follows a failure. Ctrl-C detaches, and leaves the change alone.
//
// Start with Monitor in monitor.go. It watches jobs, passes their status to conditions, which do no I/O, and draws the
// result on a screen. ForRun in run_monitor.go is its main user. Unless it is verbose, it shows a line for each changed
// task (task_lines.go), of which a pipeline only gets the milestones. Drains, rebalances and volume moves have their
// own loops, and only use the monitor's screen.
package wait
