package forward

import (
	"net/http"
	"slices"
	"sync"

	"tandem/shard"
	"tandem/wire/api"
)

// Hides reports whether a reply is from a copy that lacks exactly the private attributes.
func Hides(r Reply, private shard.Private) bool { return r.private == api.JoinKeys(private.Keys) }

// Lagging names the aggregators that may still have private attributes, which they would serve to a gateway that is cut
// off from the nodes (rule R87).
func Lagging(pool Pool, private shard.Private) []string {
	names := make([]string, len(pool))

	var probing sync.WaitGroup
	for i := range pool {
		probing.Go(func() {
			reply, err := send(&pool[i], http.MethodGet, "/readyz", probeTimeout)
			if err != nil || !Hides(reply, private) {
				names[i] = pool[i].name
			}
		})
	}
	probing.Wait()

	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
