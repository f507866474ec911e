package peer

import (
	"context"
	"slices"

	"tandem/internal/host"
	"tandem/shard"
)

// Book is an address book: it chooses the address at which to dial a node. A node can have two addresses: the one in
// this process's settings, and the one in the cluster's own list of nodes (the roster). They are tried in turn, and the
// one that last worked is kept. A node thus stays reachable as long as either address is correct.
type Book struct {
	// The book's state belongs to runBook, which receives from these channels.
	lookups chan addressLookup
	failed  chan Route
	worked  chan Route

	stop context.CancelFunc
}

// Route is one way to reach a node.
type Route struct {
	Name, Address string
	Names         host.Names // resolves Address
}

type addressLookup struct {
	slot  shard.Slot
	reply chan<- Route
}

// OpenBook returns a book for a process whose settings list the given nodes. Its goroutines run until CloseBook.
// The configured addresses are resolved right away.
func OpenBook(configured []host.Member, lookup host.Lookup) Book {
	ctx, stop := context.WithCancel(context.Background())
	book := Book{lookups: make(chan addressLookup), failed: make(chan Route), worked: make(chan Route), stop: stop}
	go runBook(ctx, book, configured, lookup)

	return book
}

// CloseBook ends a book's goroutines. Neither the book nor its routes may be used afterwards.
func CloseBook(book Book) { book.stop() }

// RouteTo returns the route to try next for a node, given its entry in the roster.
func RouteTo(book Book, slot shard.Slot) Route {
	reply := make(chan Route, 1)
	book.lookups <- addressLookup{slot: slot, reply: reply}

	return <-reply
}

// RouteFailed reports that the expected node did not respond on a route, so that its other address is tried next.
func RouteFailed(book Book, route Route) { book.failed <- route }

// RouteWorked reports a successful handshake on a route. Text queries have none, and rely on this to find the node.
func RouteWorked(book Book, route Route) { book.worked <- route }

// runBook serves a book until ctx ends. It prefers a node's configured address, and switches to the one in the roster
// once that has failed, and back again.
func runBook(ctx context.Context, book Book, configured []host.Member, lookup host.Lookup) {
	resolvers := map[string]host.Names{} // by address
	for _, m := range configured {
		resolvers[m.Address] = host.NewNames(m.Address, lookup)
		go host.RunNames(ctx, resolvers[m.Address])
	}

	lastFailed := map[string]string{} // by node name: the address that failed most recently
	for {
		select {
		case <-ctx.Done():
			return

		case route := <-book.failed:
			lastFailed[route.Name] = route.Address

		case route := <-book.worked:
			i := slices.IndexFunc(configured, func(m host.Member) bool { return m.Name == route.Name })
			if i >= 0 && configured[i].Address != route.Address {
				lastFailed[route.Name] = configured[i].Address // so that lookups stay with the roster's address
			} else {
				delete(lastFailed, route.Name)
			}

		case request := <-book.lookups:
			name, address := request.slot.Name, request.slot.Address
			i := slices.IndexFunc(configured, func(m host.Member) bool { return m.Name == name })
			prefersConfigured := lastFailed[name] == "" || lastFailed[name] == address
			if i >= 0 && (address == "" || prefersConfigured) {
				address = configured[i].Address
			}

			if _, known := resolvers[address]; !known {
				resolvers[address] = host.NewNames(address, lookup)
				go host.RunNames(ctx, resolvers[address])
			}
			request.reply <- Route{Name: name, Address: address, Names: resolvers[address]}
		}
	}
}
