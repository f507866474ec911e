package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"tandem/client"
)

func Example() {
	ctx := context.Background()
	c, err := client.Connect(ctx, clusterURL, client.Options{}) // such as "http://127.0.0.1:8080"
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if _, err := c.Create(ctx, client.User{ID: "ada", Name: "Ada", Email: "ada@example.org"}); err != nil {
		log.Fatal(err)
	}

	ada, err := c.Get(ctx, "ada")
	fmt.Println(ada.Email, err)

	_, err = c.Create(ctx, ada)
	fmt.Println(errors.Is(err, client.ErrExists))
	// Output:
	// ada@example.org <nil>
	// true
}

// To change a user based on what it was, update it on condition that it is unchanged, and start over if it is not.
func ExampleClient_Update() {
	ctx := context.Background()
	c := connect()
	defer c.Close()

	user, err := c.Create(ctx, client.User{ID: "grace", Group: 1})
	for err == nil {
		user, err = c.Update(ctx, "grace", client.Patch{Group: new(user.Group + 1)}, client.IfMatch(user.ETag))
		if !errors.Is(err, client.ErrPreconditionFailed) {
			break
		}
		user, err = c.Get(ctx, "grace")
	}

	fmt.Println(user.Group, err)
	// Output: 2 <nil>
}

func ExampleClient_Batch() {
	c := connect()
	defer c.Close()

	results, _ := c.Batch(context.Background(),
		client.OpCreate(client.User{ID: "alan", Name: "Alan"}),
		client.OpUpdate("alan", client.Patch{Name: new("Alan Turing")}),
		client.OpDelete("nobody"))

	for _, result := range results {
		fmt.Println(result.ID, result.Err)
	}
	// Output:
	// alan <nil>
	// alan <nil>
	// nobody tandem: not found: user nobody not found
}

func ExampleClient_List() {
	ctx := context.Background()
	c := connect()
	defer c.Close()

	if _, err := c.Create(ctx, client.User{Name: "Edsger", Attributes: []byte(`{"role":"admin"}`)}); err != nil {
		log.Fatal(err)
	}

	for user, err := range c.List(ctx, client.Query{Attributes: map[string]string{"role": "admin"}}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(user.Name)
	}
	// Output: Edsger
}

// The feed keeps a copy of the users up to date. To resume after a restart, store the token together with the copy.
func ExampleClient_Changes() {
	ctx := context.Background()
	c := connect()
	defer c.Close()

	if _, err := c.Create(ctx, client.User{ID: "barbara", Name: "Barbara"}); err != nil {
		log.Fatal(err)
	}

	names, token := map[string]string{}, ""
	for change, err := range c.Changes(ctx, client.Feed{Since: token}) { // add Follow to keep going
		if err != nil {
			log.Fatal(err)
		}

		switch change.Kind {
		case client.Copied, client.Created, client.Updated:
			names[change.User.ID] = change.User.Name
		case client.Deleted:
			delete(names, change.User.ID)
		case client.Checkpoint:
			token = change.Token
		}
	}

	fmt.Println(names["barbara"], token != "")
	// Output: Barbara true
}
