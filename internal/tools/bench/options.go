package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"cube/internal/tools/bench/cluster"
	"cube/internal/tools/bench/result"
)

// options are the flags shared by all scenarios that start servers.
type options struct {
	cube, dir, json, profile string
	servers                  int
}

func (o *options) register(f *flag.FlagSet) {
	f.StringVar(&o.cube, "cube", "", "binary to measure; by default it is built from this checkout")
	f.StringVar(&o.dir, "dir", "",
		"keep the servers' data and logs in this directory; by default they are deleted at the end")
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&o.profile, "profile", "",
		"write CPU and heap profiles to this directory (adds a few percent of overhead)")
	f.IntVar(&o.servers, "servers", 3, "number of servers")
}

// cluster returns the cluster configuration selected by the flags.
func (o *options) cluster() cluster.Config {
	return cluster.Config{Servers: o.servers, Cube: o.cube, Dir: o.dir, Debug: o.profile != ""}
}

// progress returns a function that prints progress to standard error.
func progress() func(format string, args ...any) {
	began := time.Now()
	return func(format string, args ...any) {
		fmt.Fprintf(os.Stderr, "%6.1f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}
}

// publish prints the result and also saves it if -json is set.
func (o *options) publish(r *result.Result) error {
	err := r.Table(os.Stdout)
	if o.json != "" {
		err = errors.Join(err, r.Save(o.json))
	}
	return err
}
