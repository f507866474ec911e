package shard

// Notice is a report from a replica to the lease session with its peer. It applies to one epoch.
type Notice uint8

// The notices.
const (
	BackupTimedOut Notice = iota + 1 // the backup cannot store writes, so the leader wants to continue without it
	BackupLacks                      // the in-sync backup is missing a write that it has acked, or that is applied
	AckRequired                      // readmission has begun, so writes now need the backup's ack (rule R7)
	CaughtUp                         // the backup has every write, so the leader wants it readmitted
	Drained                          // no write is pending, so the leadership can be handed over
	LogsCompared                     // the leader has found that this backup's log matches its own
	CopyDamaged                      // this replica is corrupt
	CopyRestored                     // its corrupt data has been dropped
	ReadsFail                        // this node cannot read some file of the shard, so the peer should lead it
	ReadsWork                        // the file is readable again
	BackupLate                       // an ack is overdue, although the backup is connected (rule R29)
	BackupCutOff                     // an ack is overdue, and the data connection is down
)
