// This scheduler puts numbered pieces of work on the nodes of its choice. It stores nothing: each round starts from
// the runs that Cube keeps, so it can be killed at any moment.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/rest"
)

func main() {
	job := flag.String("job", "piece", "the parameterized job that does the work")
	pieces := flag.Int("pieces", 100, "the number of pieces")
	work := flag.Int("work", -1, "do this piece instead of scheduling")
	flag.Parse()
	if *work >= 0 {
		fmt.Println(*work, "squared is", *work**work)
		return
	}
	client, err := rest.FromEnvironment()
	if err == nil {
		err = schedule(context.Background(), client, client.Name(*job), *pieces)
	}
	if err != nil {
		log.Fatal(err) // Cube restarts the task.
	}
}

func schedule(ctx context.Context, client *rest.Client, job string, pieces int) error {
	query := api.Query{Wait: 5 * time.Second} // Room may also appear while no run changes.
	for {
		runs, meta, err := client.JobRuns(ctx, job, query)
		if err != nil {
			return err
		}
		query.Index = meta.Index
		taken, attempts := map[int]bool{}, map[int]int{} // by piece
		statuses := map[string]int{}
		for _, run := range runs {
			piece, _ := strconv.Atoi(run.Meta["piece"])
			attempts[piece]++
			if !run.NotPlaced { // Otherwise, somebody else took the room first, or the node is down.
				taken[piece] = true
				statuses[run.Status]++
			}
		}
		if failed := statuses[api.JobFailed] + statuses[api.JobDead]; statuses[api.JobComplete]+failed >= pieces {
			fmt.Printf("%d pieces are complete, and %d have failed\n", statuses[api.JobComplete], failed)
			return nil
		}
		offers, _, err := client.JobOffers(ctx, job, api.Query{})
		if err != nil {
			return err
		}
		for piece := range pieces {
			if !taken[piece] {
				if err := launch(ctx, client, job, offers, piece, attempts[piece]+1); err != nil {
					return err
				}
			}
		}
	}
}

// launch dispatches a piece if there is room for it. This is the policy to replace with yours: every tenth piece is
// large, and each prefers the node whose turn it is by name.
func launch(ctx context.Context, client *rest.Client, job string, offers *api.Offers, piece, attempt int) error {
	size := offers.Size
	size.Memory = 64
	if piece%10 == 0 {
		size.Memory = 256
	}
	slices.SortFunc(offers.Nodes, func(a, b api.Offer) int { return strings.Compare(a.Node, b.Node) })
	for i := range offers.Nodes {
		node := (piece + i) % len(offers.Nodes)
		if !offers.Take(node, size) {
			continue
		}
		fmt.Println("piece", piece, "goes to", offers.Nodes[node].Node)
		_, err := client.DispatchJob(ctx, job, api.DispatchRequest{
			ID:        fmt.Sprintf("%d.%d", piece, attempt), // Cube starts only one run for each ID.
			Meta:      map[string]string{"piece": strconv.Itoa(piece)},
			Node:      offers.Nodes[node].NodeID,
			Resources: api.RunSize{Memory: size.Memory},
			Wait:      30 * time.Second,
		}, api.WriteMeta{})
		return err
	}
	return nil
}
