// This program creates a user with the client that docs/reference/generated-clients.md generates.
package main

import (
	"context"
	"fmt"
	"log"

	"example.org/app/oapi"
)

func main() {
	client, err := oapi.NewClientWithResponses("http://127.0.0.1:8080")
	if err != nil {
		log.Fatal(err)
	}

	ada := oapi.NewUser{Id: new("ada"), Name: "Ada", Email: "ada@example.org", Group: 7}
	response, err := client.CreateUserWithResponse(context.Background(), nil, ada)
	switch {
	case err != nil:
		log.Fatal(err)
	case response.JSON201 != nil:
		fmt.Println("created", response.JSON201.Id)
	case response.ApplicationproblemJSON409 != nil:
		fmt.Println(response.ApplicationproblemJSON409.Code)
	default:
		log.Fatalf("%s: %s", response.Status(), response.Body)
	}
}
