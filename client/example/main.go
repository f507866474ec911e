// Command example is a small application on the Go client. It takes one account through its life: sign-up, login, a
// change of the profile, a password reset, logout and deletion, while a cache follows the change feed. docs/client.md
// walks through it.
package main

import (
	"bufio"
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
		"the gateways' `URLs`, with commas (or TANDEM_GATEWAY); see also TANDEM_TOKEN, TANDEM_TOKEN_FILE and TANDEM_CA")
	login := flag.String("login", "", "only check the password of the account with this `EMAIL`; it is read from stdin")
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatalf("unexpected argument %q; give the gateway's URL with --gateway", flag.Arg(0))
	}
	needsScheme := os.Getenv("TANDEM_CA")+os.Getenv("TANDEM_TOKEN")+os.Getenv("TANDEM_TOKEN_FILE") != ""
	if !strings.Contains(*gateway, "://") && !needsScheme { // never guess that a token may travel in the clear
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

	c, err := client.Connect(ctx, gateway, client.Options{Token: os.Getenv("TANDEM_TOKEN"),
		TokenFile: os.Getenv("TANDEM_TOKEN_FILE"), CAFile: os.Getenv("TANDEM_CA"), Logger: slog.Default()})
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
		return tryPassword(ctx, c, login)
	}
	if err := requirePrivateKeys(ctx, c); err != nil {
		return err
	}

	accounts := service{users: c.WithPrivate(), era: os.Getenv("SESSION_ERA")}
	users := newCache(c)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return users.follow(ctx) })
	group.Go(func() error {
		users.serve(ctx)
		return nil
	})
	group.Go(func() error {
		defer stop()
		return tour(ctx, accounts, users)
	})

	return group.Wait()
}

// tryPassword lets an operator check that an imported password works. It writes nothing, and so counts no failures:
// never offer it in place of logIn.
func tryPassword(ctx context.Context, c *client.Client, email string) error {
	input := bufio.NewScanner(os.Stdin)
	input.Scan()

	user, err := c.WithPrivate().GetByEmail(ctx, strings.TrimSpace(email))
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	_, private := decode(user)
	if private.password == "" || private.blocked {
		return errLogin
	}
	if isRight, err := verifyPassword(ctx, private.password, input.Text()); !isRight {
		return cmp.Or(err, errLogin)
	}
	fmt.Printf("Logged in: %q\n", user.Name)

	return nil
}

// tour uses each part of the application. Its email is random, so it meets no user of yours or of another run.
func tour(ctx context.Context, s service, users cache) error {
	email := fmt.Sprintf("grace.%08x@example.org", rand.Uint32())
	password := cryptorand.Text()
	if err := s.signUp(ctx, "Grace Hopper", email, password, profile{City: "New York", Theme: "dark"}); err != nil {
		return fmt.Errorf("sign up: %w", err)
	}
	fmt.Println("Signed up:", email)

	err := s.signUp(ctx, "Another Grace", strings.ToUpper(email), password, profile{})
	if !errors.Is(err, client.ErrNotUnique) {
		return fmt.Errorf("expected the second sign-up of %s to be refused as a duplicate, got %v", email, err)
	}
	fmt.Println("Refused a second sign-up: the email is taken")

	session, err := s.logIn(ctx, email, password)
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	grace, err := s.checkSession(ctx, session)
	if err != nil {
		return fmt.Errorf("check the session: %w", err)
	}
	fmt.Printf("Logged in: %s of %s\n", grace.Name, grace.City)

	moved := profile{City: "Arlington", Theme: grace.Theme}
	if err := s.updateProfile(ctx, session, grace.profile, moved); err != nil {
		return fmt.Errorf("update the profile: %w", err)
	}
	if err := showCached(ctx, users, grace.ID, moved.City); err != nil {
		return err
	}

	reset, _, err := s.beginReset(ctx, email)
	if err != nil {
		return fmt.Errorf("begin a reset: %w", err)
	}
	password = cryptorand.Text()
	if err := s.finishReset(ctx, reset, password); err != nil {
		return fmt.Errorf("finish the reset: %w", err)
	}
	if _, err := s.checkSession(ctx, session); !errors.Is(err, errToken) {
		return fmt.Errorf("expected the reset to end the session, got %v", err)
	}
	fmt.Println("Reset the password, which ended the session")

	session, err = s.logIn(ctx, email, password)
	if err != nil {
		return fmt.Errorf("log in again: %w", err)
	}
	if err := s.logOut(ctx, session); err != nil {
		return fmt.Errorf("log out: %w", err)
	}

	session, err = s.logIn(ctx, email, password)
	if err != nil {
		return fmt.Errorf("log in to delete the account: %w", err)
	}
	if err := s.deleteAccount(ctx, session); err != nil {
		return fmt.Errorf("delete the account: %w", err)
	}
	fmt.Println("Logged in and out again, and deleted the account")

	return nil
}

// showCached waits until the feed has brought a user's new city to the cache, and prints the user from there.
func showCached(ctx context.Context, users cache, id, city string) error {
	for {
		user, hit, err := users.get(ctx, id)
		if err != nil {
			return fmt.Errorf("wait for the cache: %w", err)
		}
		if cached, _ := decode(user); hit && cached.City == city {
			fmt.Printf("Moved, and now in the cache: %s\n", user.Attributes)
			return nil
		}
		time.Sleep(20 * time.Millisecond)
	}
}
