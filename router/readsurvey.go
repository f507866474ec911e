package router

import (
	"slices"

	"tandem/shard"
	"tandem/wire"
)

// A leader that has its backup confirm a read makes the two round trips follow each other. So the first attempt of a
// get surveys the backup itself, in parallel (rule R119). Any outcome tells the revision of its sender's views, so a
// busy link needs no frame for that. If the survey fails, the next attempt leaves the confirmation to the leader.

// readSurvey is the progress of a get's survey.
type readSurvey struct {
	hasEnded, hasVouched bool    // the backup's reply
	held                 Outcome // the leader's response, until the backup has vouched for it
}

// waitingSurvey is a survey that a link has taken on.
type waitingSurvey struct {
	reply    chan reply
	to       replyTo
	revision uint64
	firstID  uint64 // the frames from this id on are written after the survey began
}

// linkToSurvey returns the link on which an operation's next attempt should survey the backup, or nil if it should not.
func linkToSurvey(set *ViewSet, op *Operation) *Link {
	v := op.retry.view
	isFirstGet := op.request.Kind == wire.Get && op.sent == 0
	if !isFirstGet || !v.InSync || op.retry.node != v.Leader {
		return nil
	}

	leader, backup := &set.Nodes[v.Leader], &set.Nodes[v.Backup]
	if !isPrompt(conductOf(backup)) || !wasConnected(leader) || !wasConnected(backup) {
		return nil
	}

	return backup.Links[0]
}

// settleSurvey makes the leader's held response the outcome, once the backup has vouched for it. If it will not, or
// not in time, the get is sent again at once.
func settleSurvey(op *Operation, now int64) {
	switch s := &op.survey; {
	case s.hasVouched:
		op.Outcome = s.held
		op.Outcome.Message.Touched = replicasPerShard
	case op.sent > 1: // a later attempt is in progress
		s.held = Outcome{}
	case s.hasEnded || now >= op.retry.due:
		s.held = Outcome{}
		op.retry.waiting = false
		op.retry.due = now
		op.retry.last = outdated
	}
}

// answerSurveys replies to the waiting surveys that a response decides, and returns the others. asked is its request.
func answerSurveys(waiting []waitingSurvey, asked *request, m *wire.Message) []waitingSurvey {
	tellsRevision := m.Kind == wire.Outcome || asked.reply == nil
	if !tellsRevision && m.Kind != wire.Error {
		return waiting
	}

	n := 0
	for ; n < len(waiting) && waiting[n].firstID <= m.ID; n++ {
		s := &waiting[n]
		if shard.Vouches(m.Survey, s.revision) {
			s.reply <- reply{message: m, to: s.to}
		} else {
			s.reply <- reply{err: errOutdated, to: s.to}
		}
	}

	return slices.Delete(waiting, 0, n)
}
