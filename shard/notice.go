package shard

// Notice is a report from a replica to its node's lease session with the shard's other node. A notice is sent with the
// epoch of the replica's view.
type Notice uint8

// The notices.
const (
	BackupTimedOut  Notice = iota + 1 // the backup cannot store writes, so the leader wants to continue without it
	BackupLacks                       // the in-sync backup lacks a write that it acked or that the leader has applied
	AckRequired                       // readmission has begun, so writes now need the backup's ack (rule R7)
	CaughtUp                          // the backup has every write, so the leader wants it readmitted
	Drained                           // no write is pending, so the leadership can be handed over
	LogsCompared                      // this backup's log matches its leader's, or this leader's has the whole suffix
	CopyDamaged                       // this replica is corrupt
	CopyRestored                      // this replica's corrupt data has been dropped
	ReadsFail                         // this node cannot read some file of the shard, so the peer should lead it
	ReadsWork                         // this node can read the shard's files again
	BackupLate                        // the backup's ack of a write is overdue, although it is connected (rule R29)
	BackupCutOff                      // the backup's ack of a write is overdue, and the data connection to it is down
	LearnerReady                      // the learner is nearly caught up, so a cutover may be prepared (rule R32)
	LearnerDrained                    // no write is pending, and the learner has stored the whole log
	LearnerFailed                     // the learner cannot store the shard, or has long made no progress
	WitnessLate                       // the witness's ack is overdue (rule R50)
	WitnessSilent                     // the witness grants no lease
	WitnessFailed                     // the witness cannot store further writes (rule R49)
	SnapshotNeeded                    // the backup of a view with a witness can only be repaired by a snapshot (rule R49)
	SuffixJoined                      // this backup has stored the witness's writes, so it may take over (rule R47)
	SuccessorFilled                   // another node has the whole suffix, so it may replace the witness (rule R121)
	SuccessorFailed                   // that node cannot be filled
)
