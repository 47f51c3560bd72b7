// Package workloads groups the subsystems that take a job from its submission to its end: admitting, scheduling,
// deploying, scaling, launching on a schedule and deleting it. Start reading at package jobs.
//
// It may import every group but operations.
package workloads
