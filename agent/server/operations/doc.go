// Package operations groups the subsystems that tell people how the cluster is doing, and that change its settings: the
// list of problems, notifications, the doctor, charts and log search. Start reading at package status.
//
// It may import every other group, and none imports it.
package operations
