// Package callers loads a cluster in closed loops through package client, as an application would.
package callers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tandem/bench/callers/loop"
	"tandem/client"
)

// Load describes a round.
type Load struct {
	Target     string        `help:"URL of the nodes or gateways." default:"tandem://127.0.0.1:7400"`
	CertDir    string        `help:"Directory with a certificate of the role client, for TLS." type:"existingdir"`
	Callers    int           `help:"Number of goroutines, each with one request in flight." default:"64"`
	Clients    int           `help:"Number of separate clients, among which the callers are divided." default:"1"`
	Users      int           `help:"Number of users that are created first, to be updated and read." default:"20000"`
	Operations []string      `help:"Operations to measure, in order." enum:"update,read,create" default:"update,read,create"`
	Duration   time.Duration `help:"How long each operation is measured. The warm-up takes half as long." default:"3s"`
	Servers    []int         `help:"Process ids of the servers, to measure their CPU time." placeholder:"PID"`
}

// Run connects the clients, and runs a round.
func Run(ctx context.Context, load Load) ([]loop.Sample, error) {
	if load.Clients < 1 || load.Callers < load.Clients || load.Users < load.Callers || load.Duration <= 0 {
		return nil, errors.New("expected 1 ≤ --clients ≤ --callers ≤ --users, and a positive --duration")
	}

	callers := make([]loop.Caller, load.Callers)
	for first := range load.Clients {
		c, err := client.Connect(ctx, load.Target, client.Options{CertDir: load.CertDir})
		if err != nil {
			return nil, err
		}
		defer c.Close()

		for i := first; i < len(callers); i += load.Clients {
			callers[i] = func(ctx context.Context, operation, id string, group int64) error {
				return send(ctx, c, operation, client.User{ID: id, Name: loop.Name, Email: loop.Email, Group: group})
			}
		}
	}

	return loop.Run(ctx, loop.Round{Callers: callers, Users: load.Users, Operations: load.Operations,
		Duration: load.Duration, Servers: load.Servers})
}

// send performs an operation, and checks that it returns the user want. An update sends all fields, as over REST.
func send(ctx context.Context, c *client.Client, operation string, want client.User) (err error) {
	var got client.User
	switch operation {
	case loop.Create:
		got, err = c.Create(ctx, want)
	case loop.Update:
		got, err = c.Update(ctx, want.ID, client.Patch{Name: &want.Name, Email: &want.Email, Group: &want.Group})
	case loop.Read:
		got, err = c.Get(ctx, want.ID)
	}

	if err == nil && (got.ID != want.ID || got.Name != want.Name || got.Email != want.Email || got.Group != want.Group) {
		return fmt.Errorf("got %+v, want %+v", got, want)
	}
	return err
}
