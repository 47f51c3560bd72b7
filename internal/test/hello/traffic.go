package main

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"sync"
	"time"

	"golang.org/x/net/websocket"
)

// journalVariable names the environment variable with the UDP address to which /work reports each request. Unlike a
// log, these reports outlive the container and its machine.
const journalVariable = "HELLO_JOURNAL"

// handleTraffic adds the endpoints for tests of routes and service names.
func handleTraffic(mux *http.ServeMux) {
	mux.Handle("/work", work())
	mux.Handle("/relay", relay())
	mux.HandleFunc("/hang", hang)
	mux.HandleFunc("GET /large", large)
	mux.HandleFunc("GET /lookup", lookup)
	mux.HandleFunc("POST /stream", stream)
	mux.Handle("GET /websocket", websocket.Handler(func(c *websocket.Conn) { _, _ = io.Copy(c, c) }))
}

func instanceID() string { return os.Getenv("CUBE_ALLOC_ID") }

// work reports ?id= to the journal, waits for ?delay=, and describes the instance and the request as JSON.
func work() http.HandlerFunc {
	journal := sync.OnceValue(func() io.Writer {
		conn, err := net.Dial("udp", os.Getenv(journalVariable))
		if err != nil {
			return io.Discard
		}
		return conn
	})
	return func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		fmt.Fprintln(journal(), instanceID(), query.Get("id"))
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		if delay, err := time.ParseDuration(query.Get("delay")); err == nil {
			time.Sleep(delay)
		}
		_ = json.NewEncoder(w).Encode(struct {
			Instance, ID, Body string
			Header             http.Header
		}{instanceID(), query.Get("id"), string(body), r.Header})
	}
}

// hang waits until the client leaves.
func hang(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

// large responds with 16 MiB of text that doesn't compress well.
func large(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain")
	for range 16 << 10 {
		var line [512]byte
		rand.Read(line[:])
		if _, err := fmt.Fprintf(w, "%x", line); err != nil {
			return
		}
	}
}

// relay forwards the request to ?to= with the same query. If ?host= is set, it is sent as the Host header. Each request
// gets a new connection, so it resolves the name again and is never retried.
func relay() http.Handler {
	return &httputil.ReverseProxy{
		Transport: &http.Transport{DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			query := r.In.URL.Query()
			if to, err := url.Parse(query.Get("to")); err == nil {
				to.RawQuery = r.In.URL.RawQuery
				r.Out.URL = to
			}
			r.Out.Host = query.Get("host")
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}
}

// lookup prints the first IPv4 address of ?name=.
func lookup(w http.ResponseWriter, r *http.Request) {
	addresses, err := net.DefaultResolver.LookupIP(r.Context(), "ip4", r.FormValue("name"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	fmt.Fprint(w, addresses[0])
}

// stream behaves like a bidirectional gRPC call: it echoes each line as it arrives, and ends with a trailer.
func stream(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Instance", instanceID())
	w.Header().Set("Grpc-Timeout", r.Header.Get("Grpc-Timeout"))
	control := http.NewResponseController(w)
	for lines := bufio.NewScanner(r.Body); control.Flush() == nil && lines.Scan(); {
		fmt.Fprintln(w, lines.Text())
	}
	w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
}

// startEcho sends back everything that arrives at the address over TCP or UDP, until the program exits.
func startEcho(address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	packets, err := net.ListenPacket("udp", address)
	if err != nil {
		listener.Close()
		return err
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
	go func() {
		for buffer := make([]byte, 64<<10); ; {
			n, from, err := packets.ReadFrom(buffer)
			if err != nil {
				return
			}
			_, _ = packets.WriteTo(buffer[:n], from)
		}
	}()
	return nil
}
