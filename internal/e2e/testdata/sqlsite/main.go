// Command sqlsite is a site that only works while its database does. It runs a request's body as SQL.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"

	"github.com/jackc/pgx/v5/pgconn"
)

func main() {
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := query(w, r); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})))
}

func query(w io.Writer, r *http.Request) error {
	sql, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	conn, err := pgconn.Connect(r.Context(), os.Getenv("DATABASE_URL")+"?sslmode=disable")
	if err != nil {
		return err
	}
	defer conn.Close(r.Context())
	results, err := conn.Exec(r.Context(), string(sql)).ReadAll()
	if err == nil && len(results) > 0 && len(results[0].Rows) > 0 {
		fmt.Fprintf(w, "%s\n", results[0].Rows[0][0])
	}
	return err
}
