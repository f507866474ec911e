package admin

import (
	"log/slog"
	"time"

	"tandem/router"
	"tandem/wire/textapi"
)

// requireRetry is the pause after the cluster has failed to record that it requires tokens.
const requireRetry = time.Second

// RequireTokens has the cluster remember that this gateway takes tokens (rule R116). It does so once, so that an
// administrator can end the requirement, and again after a recovery, which may have forgotten it. It runs forever.
func RequireTokens(cluster Cluster, log *slog.Logger) {
	recorded := map[uint64]bool{} // by router.RecoveredIn
	warned := false

	for {
		set := cluster.Router.Views.Load()
		if !set.Heard || recorded[router.RecoveredIn(set)] {
			<-set.Changed
			continue
		}

		result := SendIndexChange(SurveyIndexes(cluster, false, ""), "TOKENS "+textapi.TokensRequired)
		if result.Code == "" {
			recorded[router.RecoveredIn(set)] = true
			log.Info("the cluster requires tokens; a gateway without them serves nobody")
			continue
		}

		if !warned {
			log.Warn("the cluster does not remember yet that it requires tokens; retrying", "reason", result.Error)
			warned = true
		}
		time.Sleep(requireRetry)
	}
}
