// Command hello is the workload used by examples and tests. It is a small HTTP server that can also be told to print
// output, hang, consume memory or exit. It is built as a static binary, so its image contains nothing else.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// portVariable is the environment variable that holds the port labeled "http".
const portVariable = "CUBE_PORT_http"

type options struct {
	listen     string
	exitAfter  time.Duration
	exitCode   int
	health     int
	lines      int
	ignoreTerm bool
	abrupt     bool
	echoOn     string
	memory     int
	show       bool
	open       string
	print      string
	echo       bool
	size       bool
	get        string
	check      bool
}

func main() {
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run is the testable body of main. It returns the exit code.
func run(args []string, stdin *os.File, stdout, stderr io.Writer) int {
	o := options{}
	f := flag.NewFlagSet("hello", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.StringVar(&o.listen, "listen", "",
		"`address` to serve HTTP on, or none; default: the port in "+portVariable+", or else :8080")
	f.DurationVar(&o.exitAfter, "exit-after", -1, "exit after this duration (negative to run forever)")
	f.IntVar(&o.exitCode, "exit-code", 0, "exit code")
	f.IntVar(&o.health, "health", http.StatusOK,
		"HTTP status of /healthz; POST /healthz?status= changes it")
	f.IntVar(&o.lines, "lines", 0, "print this many lines to both stdout and stderr on startup")
	f.BoolVar(&o.ignoreTerm, "ignore-term", false, "ignore SIGTERM")
	f.BoolVar(&o.abrupt, "abrupt", false, "exit without finishing the requests in flight")
	f.StringVar(&o.echoOn, "echo-on", "", "`address` on which to echo TCP and UDP")
	f.IntVar(&o.memory, "memory", 0, "allocate this many MiB of memory on SIGUSR1")
	f.BoolVar(&o.show, "show", false, "print arguments, environment, directory and user as one line of JSON")
	f.StringVar(&o.open, "open", "",
		"open this `file` for reading and writing, for example a device; exit 1 on failure")
	f.StringVar(&o.print, "print", "", "print the content of this `file`; exit 1 on failure")
	f.BoolVar(&o.echo, "echo", false, "copy stdin to stdout, then exit")
	f.BoolVar(&o.size, "size", false,
		"print the terminal size on startup and on every resize, until stdin is closed")
	f.StringVar(&o.get, "get", "",
		"fetch and print this `URL`, retrying for up to ten seconds; exit 1 on failure")
	f.BoolVar(&o.check, "check", false,
		"query /healthz on the listen address; exit 0 if it returns 200, and 1 otherwise")
	if err := f.Parse(args); err != nil {
		return 2
	}
	if o.check {
		return o.checkHealth(stderr)
	}

	// Register for signals before printing anything, because a test may send a signal as soon as it sees output.
	signals := make(chan os.Signal, 1)
	if !o.echo {
		signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGUSR1)
	}

	if o.show {
		if err := json.NewEncoder(stdout).Encode(currentProcess(f.Args())); err != nil {
			fmt.Fprintf(stderr, "hello: failed to print the environment: %v\n", err)
			return 1
		}
	}
	if o.open != "" {
		file, err := os.OpenFile(o.open, os.O_RDWR, 0)
		if err != nil {
			fmt.Fprintf(stderr, "hello: %v\n", err)
			return 1
		}
		defer file.Close()
		fmt.Fprintf(stdout, "opened %s\n", o.open)
	}
	for i := 1; i <= o.lines; i++ {
		fmt.Fprintf(stdout, "out %d\n", i)
		fmt.Fprintf(stderr, "err %d\n", i)
	}
	if err := o.printContent(stdout); err != nil {
		fmt.Fprintf(stderr, "hello: %v\n", err)
		return 1
	}
	if o.echo {
		if _, err := io.Copy(stdout, stdin); err != nil {
			fmt.Fprintf(stderr, "hello: %v\n", err)
			return 1
		}
		return o.exitCode
	}
	if o.size {
		return o.watchSize(stdin, stdout, stderr)
	}
	if o.echoOn != "" {
		if err := startEcho(o.echoOn); err != nil {
			fmt.Fprintf(stderr, "hello: %v\n", err)
			return 1
		}
	}
	return o.serve(signals, stdout, stderr)
}

// printFile passes on a named pipe as it fills. It reads any other file whole, so that /dev/zero uses up its memory.
func printFile(to io.Writer, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		_, err = io.Copy(to, file)
		return err
	}
	content, err := io.ReadAll(file)
	if err == nil {
		_, err = to.Write(content)
	}
	return err
}

// printContent prints the contents of the requested file and URL.
func (o *options) printContent(to io.Writer) error {
	if o.print != "" {
		if err := printFile(to, o.print); err != nil {
			return err
		}
	}
	if o.get == "" {
		return nil
	}
	return fetch(o.get, to)
}

// fetch prints the response from url. It retries for up to ten seconds in case the server is not up yet.
func fetch(url string, to io.Writer) error {
	for deadline := time.Now().Add(10 * time.Second); ; {
		resp, err := http.Get(url)
		if err != nil && time.Now().Before(deadline) {
			time.Sleep(50 * time.Millisecond)
			continue
		}
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		_, err = io.Copy(to, resp.Body)
		return err
	}
}

// checkHealth queries /healthz on the listen address. It is used by exec health checks.
func (o *options) checkHealth(stderr io.Writer) int {
	client := http.Client{Timeout: 10 * time.Second}
	resp, err := client.Get("http://" + o.address() + "/healthz")
	if err != nil {
		fmt.Fprintf(stderr, "hello: %v\n", err)
		return 1
	}
	resp.Body.Close() // only the status matters
	if resp.StatusCode != http.StatusOK {
		fmt.Fprintf(stderr, "hello: /healthz returned %s\n", resp.Status)
		return 1
	}
	return 0
}

// watchSize prints the terminal size and returns when stdin reaches EOF.
func (o *options) watchSize(stdin *os.File, stdout, stderr io.Writer) int {
	changes := make(chan os.Signal, 1)
	signal.Notify(changes, syscall.SIGWINCH)
	end := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, stdin)
		end <- err
	}()
	for {
		size, err := unix.IoctlGetWinsize(int(stdin.Fd()), unix.TIOCGWINSZ)
		if err != nil {
			fmt.Fprintf(stderr, "hello: stdin is not a terminal: %v\n", err)
			return 1
		}
		fmt.Fprintf(stdout, "%dx%d\n", size.Row, size.Col)
		select {
		case <-changes:
		case err := <-end:
			if err != nil {
				fmt.Fprintf(stderr, "hello: %v\n", err)
				return 1
			}
			return o.exitCode
		}
	}
}

// serve runs the server until a signal, the timer or a request stops it.
func (o *options) serve(signals <-chan os.Signal, stdout, stderr io.Writer) int {
	exit := make(chan int, 1)
	// The timeout is longer than any test waits, so that a stalled caller doesn't look like a lost request.
	server := &http.Server{Handler: handler(exit, o.health), ReadHeaderTimeout: 5 * time.Minute}
	server.Protocols = new(http.Protocols)
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	if address := o.address(); address != "none" {
		l, err := net.Listen("tcp", address)
		if err != nil {
			fmt.Fprintf(stderr, "hello: %v\n", err)
			return 1
		}
		fmt.Fprintf(stdout, "listening on %s\n", l.Addr())
		go func() {
			if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				fmt.Fprintf(stderr, "hello: %v\n", err)
				exit <- 1
			}
		}()
	}
	var timeout <-chan time.Time
	if o.exitAfter >= 0 {
		timeout = time.After(o.exitAfter)
	}
	for {
		code := o.exitCode
		select {
		case s := <-signals:
			if s == syscall.SIGUSR1 {
				if err := allocate(o.memory); err != nil {
					fmt.Fprintf(stderr, "hello: failed to allocate memory: %v\n", err)
				}
				continue
			}
			if o.ignoreTerm && s == syscall.SIGTERM {
				fmt.Fprintln(stdout, "ignoring SIGTERM")
				continue
			}
			fmt.Fprintf(stdout, "exiting: %s\n", s)
		case <-timeout:
		case code = <-exit:
		}
		if o.abrupt {
			return code
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			fmt.Fprintf(stderr, "hello: failed to shut down: %v\n", err)
		}
		return code
	}
}

func (o *options) address() string {
	if o.listen != "" {
		return o.listen
	}
	if port := os.Getenv(portVariable); port != "" {
		return ":" + port
	}
	return ":8080"
}

// handler serves the instance name at /, the current health status at /healthz and the environment as JSON at /env. A
// request to /exit?code=N terminates the program.
func handler(exit chan<- int, health int) http.Handler {
	var status atomic.Int64
	status.Store(int64(health))
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		host, err := os.Hostname()
		if err != nil {
			host = "an unknown host"
		}
		fmt.Fprintf(w, "hello from %s on %s\n", name(), host)
		for _, v := range os.Environ() {
			if strings.HasPrefix(v, "CUBE_") {
				fmt.Fprintln(w, v)
			}
		}
	})
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		code := int(status.Load())
		w.WriteHeader(code)
		if code == http.StatusOK {
			fmt.Fprintln(w, "ok")
		} else {
			fmt.Fprintln(w, "unhealthy on request")
		}
	})
	mux.HandleFunc("POST /healthz", func(w http.ResponseWriter, r *http.Request) {
		code, err := strconv.Atoi(r.FormValue("status"))
		if err != nil || code < 200 || code > 599 {
			http.Error(w, "status must be an HTTP status", http.StatusBadRequest)
			return
		}
		status.Store(int64(code))
	})
	mux.HandleFunc("GET /env", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(currentProcess(nil)); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("/exit", func(w http.ResponseWriter, r *http.Request) {
		code, err := strconv.Atoi(r.FormValue("code"))
		if err != nil && r.FormValue("code") != "" {
			http.Error(w, "code must be a number", http.StatusBadRequest)
			return
		}
		fmt.Fprintf(w, "exiting with %d\n", code)
		select {
		case exit <- code:
		default: // already exiting
		}
	})
	handleTraffic(mux)
	return mux
}

// name returns the name of this instance, if Cube has set it.
func name() string {
	if n := os.Getenv("CUBE_ALLOC_NAME"); n != "" {
		return n
	}
	return "hello"
}

// processInfo describes an instance's runtime environment.
type processInfo struct {
	Args []string
	Env  map[string]string
	Dir  string
	UID  int
}

func currentProcess(args []string) processInfo {
	s := processInfo{Args: args, Env: map[string]string{}, UID: os.Getuid()}
	for _, v := range os.Environ() {
		k, value, _ := strings.Cut(v, "=")
		s.Env[k] = value
	}
	if dir, err := os.Getwd(); err == nil {
		s.Dir = dir
	}
	return s
}

// allocate allocates memory and never frees it. MAP_POPULATE faults in all pages at once. Touching them one by one near
// the memory limit can cause half a minute of thrashing before the OOM killer steps in.
func allocate(mib int) error {
	if mib == 0 {
		return nil
	}
	_, err := unix.Mmap(-1, 0, mib<<20, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_POPULATE)
	return err
}
