package main

import (
	"context"
	"errors"
	"flag"
	"os/exec"
	"path/filepath"
	"time"

	"cube/internal/tools/bench/containers"
)

// measureContainers compares Cube with plain Docker.
func measureContainers(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("containers", flag.ContinueOnError)
	var o options
	cfg := containers.Config{Progress: progress()}
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&cfg.Cube, "cube", "bin/cube", "binary to measure")
	f.IntVar(&cfg.Instances, "instances", 60, "containers to start")
	f.DurationVar(&cfg.Timeout, "timeout", 6*time.Minute, "maximum duration for each system before the run fails")
	if err := f.Parse(args); err != nil {
		return err
	}
	if cfg.Instances < 3 {
		return errors.New("-instances must be at least 3, one for each machine")
	}
	r, err := containers.Run(ctx, cfg)
	if err != nil {
		return err
	}
	return o.publish(r)
}

// measureFootprint measures what Cube takes from a small machine.
func measureFootprint(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("footprint", flag.ContinueOnError)
	var o options
	cfg := containers.Config{Progress: progress()}
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&cfg.Cube, "cube", "bin/cube", "binary to measure")
	f.DurationVar(&cfg.Timeout, "timeout", 20*time.Minute, "maximum duration before the run fails")
	app := f.String("image", "cube/shop:1", "base image with Django and gunicorn")
	database := f.String("database", "cube/postgres:1", "image of PostgreSQL")
	if err := f.Parse(args); err != nil {
		return err
	}
	r, err := containers.Footprint(ctx, cfg, *app, *database)
	if err != nil {
		return err
	}
	return o.publish(r)
}

// measurePostgres measures the cost of continuous backups.
func measurePostgres(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("postgres", flag.ContinueOnError)
	var o options
	cfg := containers.Config{Progress: progress()}
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&cfg.Cube, "cube", "bin/cube", "binary to measure")
	f.IntVar(&cfg.Instances, "databases", 20, "databases for the leader's figures")
	f.DurationVar(&cfg.Timeout, "timeout", 40*time.Minute, "maximum duration before the run fails")
	image := f.String("image", "cube/postgres:1", "image of PostgreSQL")
	if err := f.Parse(args); err != nil {
		return err
	}
	r, err := containers.Postgres(ctx, cfg, *image)
	if err != nil {
		return err
	}
	return o.publish(r)
}

// measureBackups measures what the default backups lose and cost.
func measureBackups(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("backups", flag.ContinueOnError)
	var o options
	cfg := containers.Config{Progress: progress()}
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&cfg.Cube, "cube", "bin/cube", "binary to measure")
	f.DurationVar(&cfg.Timeout, "timeout", time.Hour, "maximum duration before the run fails")
	var backups containers.BackupOptions
	f.StringVar(&backups.Image, "image", "cube/mariadb:1", "image with MariaDB and Python")
	f.DurationVar(&backups.Window, "window", 6*time.Minute, "how long to watch each volume")
	f.StringVar(&backups.Only, "only", "", "only watch the volumes whose name contains this, such as SQLite")
	if err := f.Parse(args); err != nil {
		return err
	}
	rclone, err := exec.LookPath("bin/rclone/bin/rclone") // from 'make tools'
	if err != nil {
		rclone, err = exec.LookPath("rclone")
	}
	if err == nil {
		backups.Rclone, err = filepath.Abs(rclone)
	}
	if err != nil {
		return err
	}
	r, err := containers.Backups(ctx, cfg, backups)
	if err != nil {
		return err
	}
	return o.publish(r)
}

// measureRecovery measures the backup and the recovery of a large PostgreSQL.
func measureRecovery(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("recovery", flag.ContinueOnError)
	var o options
	cfg := containers.Config{Progress: progress()}
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&cfg.Cube, "cube", "bin/cube", "binary to measure")
	f.DurationVar(&cfg.Timeout, "timeout", time.Hour, "maximum duration before the run fails")
	image := f.String("image", "cube/postgres:1", "image of PostgreSQL")
	gigabytes := f.Float64("gigabytes", 1, "size of the database")
	turns := f.Int("turns", 3, "how often to repeat each comparison")
	if err := f.Parse(args); err != nil {
		return err
	}
	if *turns < 1 {
		return errors.New("-turns must be at least 1")
	}
	r, err := containers.PostgresRecovery(ctx, cfg, *image, *gigabytes, *turns)
	if err != nil {
		return err
	}
	return o.publish(r)
}
