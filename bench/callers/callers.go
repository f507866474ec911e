// Package callers loads a cluster in closed loops through package client, as an application would.
package callers

import (
	"context"
	"errors"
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
	Accounts   bool          `help:"Use realistic accounts of about 720 bytes, which do not compress well."`
	Operations []string      `help:"Operations to measure, in order." enum:"update,read,create" default:"update,read,create"`
	Duration   time.Duration `help:"How long each operation is measured. The warm-up takes half as long, but at most 5 s." default:"3s"`
	Servers    []int         `help:"Process ids of the servers, to measure their CPU time." placeholder:"PID"`

	ReadDuration time.Duration `help:"How long reads are measured instead." placeholder:"DURATION"`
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
			callers[i] = func(ctx context.Context, operation string, u loop.User) error {
				return send(ctx, c, operation, u)
			}
		}
	}

	return loop.Run(ctx, loop.Round{Callers: callers, Users: load.Users, Operations: load.Operations,
		Duration: load.Duration, ReadDuration: load.ReadDuration, Servers: load.Servers, Accounts: load.Accounts})
}

// send performs an operation, and checks that it returns the user want. An update sends all fields, as over REST.
func send(ctx context.Context, c *client.Client, operation string, want loop.User) (err error) {
	var got client.User
	switch operation {
	case loop.Create:
		got, err = c.Create(ctx, client.User{ID: want.ID, Name: want.Name, Email: want.Email, Group: want.Group,
			Attributes: want.Attributes})
	case loop.Update:
		got, err = c.Update(ctx, want.ID, client.Patch{Name: &want.Name, Email: &want.Email, Group: &want.Group,
			Attributes: want.Patch})
	case loop.Read:
		got, err = c.Get(ctx, want.ID)
	}
	if err != nil {
		return err
	}

	u := loop.User{ID: got.ID, Name: got.Name, Email: got.Email, Group: got.Group, Attributes: got.Attributes}
	return loop.Check(u, want)
}
