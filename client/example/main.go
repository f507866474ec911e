// Command example is a small application on the Go client. It takes one account through its life: sign-up, login, a
// change of the profile, and deletion, while a cache follows the change feed. docs/client.md walks through it.
package main

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/client"
)

func main() {
	log.SetFlags(0)
	admin := flag.String("admin", "", "only serve the administration page, on this `PORT` of 127.0.0.1")
	gateway := flag.String("gateway", cmp.Or(os.Getenv("TANDEM_GATEWAY"), "http://127.0.0.1:8080"),
		"the gateway's `URL` (or TANDEM_GATEWAY); a token is taken from TANDEM_TOKEN")
	login := flag.String("login", "", "only log in as the account with this `EMAIL`; the password is read from stdin")
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatalf("unexpected argument %q; give the gateway's URL with --gateway", flag.Arg(0))
	}
	if !strings.Contains(*gateway, "://") {
		*gateway = "http://" + *gateway
	}

	if err := run(*gateway, *login, *admin); err != nil {
		log.Fatal(err)
	}
}

// run keeps a cache for as long as the tour lasts. A service would serve its requests in place of the tour.
func run(gateway, login, admin string) error {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()

	c, err := client.Connect(ctx, gateway, client.Options{Token: os.Getenv("TANDEM_TOKEN"), Logger: slog.Default()})
	if err != nil {
		return err
	}
	defer c.Close()

	if admin != "" {
		return serveAdmin(c, admin)
	}
	if err := requireUniqueEmails(ctx, c, gateway); err != nil {
		return err
	}

	if login != "" {
		user, err := logIn(ctx, c, login, readPassword())
		if err == nil {
			fmt.Printf("Logged in: %q\n", user.Name)
		}
		return err
	}

	users := newCache(c)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return users.follow(ctx) })
	group.Go(func() error {
		users.serve(ctx)
		return nil
	})
	group.Go(func() error {
		defer stop()
		return tour(ctx, c, users)
	})

	return group.Wait()
}

// tour uses each part of the application once. Its email is random, so it meets no user of yours or of another run.
func tour(ctx context.Context, c *client.Client, users cache) error {
	email := fmt.Sprintf("grace.%08x@example.org", rand.Uint32())
	password := cryptorand.Text()
	if err := signUp(ctx, c, "Grace Hopper", email, password, profile{City: "New York", Theme: "dark"}); err != nil {
		return fmt.Errorf("sign up: %w", err)
	}
	fmt.Println("Signed up:", email)

	err := signUp(ctx, c, "Another Grace", strings.ToUpper(email), password, profile{})
	if !errors.Is(err, client.ErrNotUnique) {
		return fmt.Errorf("expected the second sign-up of %s to be refused as a duplicate, got %v", email, err)
	}
	fmt.Println("Refused a second sign-up: the email is taken")

	if _, err := logIn(ctx, c, email, password); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	fmt.Println("Logged in with the password")

	grace, p, err := lookUp(ctx, c, email)
	if err != nil {
		return fmt.Errorf("look up: %w", err)
	}
	fmt.Printf("Found by email: %s of %s\n", grace.Name, p.City)
	if err := showCached(ctx, users, grace); err != nil {
		return err
	}

	grace, err = updateProfile(ctx, c, grace.ID, map[string]any{"city": "Arlington"})
	if err != nil {
		return fmt.Errorf("update the profile: %w", err)
	}
	fmt.Println("Changed the city to Arlington")
	if err := showCached(ctx, users, grace); err != nil {
		return err
	}

	if err := c.Delete(ctx, grace.ID); err != nil {
		return fmt.Errorf("delete the account: %w", err)
	}
	fmt.Println("Deleted the account")

	return nil
}

// showCached waits until the feed has brought this version of a user to the cache, and prints it from there.
func showCached(ctx context.Context, users cache, want client.User) error {
	for {
		user, hit, err := users.get(ctx, want.ID)
		if err != nil {
			return fmt.Errorf("wait for the cache: %w", err)
		}
		if hit && user.ETag == want.ETag {
			fmt.Printf("In the cache: %s\n", user.Attributes)
			return nil
		}
		time.Sleep(20 * time.Millisecond)
	}
}
