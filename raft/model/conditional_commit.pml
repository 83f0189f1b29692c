/*
 * Conditional commits (raft/README.md): a follower commits the entries that it forwarded as soon as both it and the
 * leader have synced them.
 *
 * Properties
 *   Durability: a committed entry is the leader's, and whoever could be elected after a power cut holds it.
 *   Freshness:  a read index, and the index that a lease renewal waits for, cover all that any member had committed.
 *
 * The model follows one term from the commit of its no-op (index 0). The group has three voters, or five of which two
 * have heard nothing since the no-op. Followers restart and lose what they have not synced. A message stays in the
 * network for ever, so it may arrive late, twice or never; a member that has left the term is one that gets no more.
 * Snapshots, changes of membership and reads at a deposed leader are left out.
 */

#define ENTRIES 2 /* If these bounds change, update the calls of handle_heartbeat and deliver. */
#define ROUNDS 2
#define LEADER 0 /* The followers are 1 and 2. */

#define MIN(a, b) ((a) < (b) -> (a) : (b))
#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* The state of each member. */
byte last[3], stable[3];
byte condition[3]; /* FollowerRole::conditional_commit. */
bool diverged[3];  /* The log holds entries of an earlier leader instead of this one's. */

/* The leader's state (LeaderRole). */
byte commit, match[3];
byte forwarder, forwarded_first, forwarded_last; /* The candidate for a conditional commit. */
byte conditional_follower, conditional_index;
byte round, round_index;
bool round_under_way, echoed[3], unmet;

/* The network holds sets of messages for each follower. Appends and acknowledgements need no set, because any index up
 * to the sender's current one may have been sent. Round 0 stands for Heartbeat::quiet. */
short heartbeats[3];
byte responses[3];
#define HEARTBEAT(r, index) (1 << ((r) * (ENTRIES + 1) + (index)))
#define RESPONSE(r, is_unmet) (1 << ((r) * 2 + (is_unmet)))

bool five_voters;

/* Only the properties use these variables. */
byte committed; /* The highest index that any member has committed, and so may have answered. */
byte committed_before_round;

#define IS_QUORUM(count) ((count) >= (five_voters -> 3 : 2))
#define PENDING (conditional_index > commit) /* HasPendingConditionalCommit. */

/* A member can win if a quorum's logs are no more up to date than its own. */
#define RANK(m) (diverged[m] -> -1 : stable[m])
#define GRANTS(voter, m) (RANK(voter) <= RANK(m))
#define CAN_WIN(m) IS_QUORUM(GRANTS(0, m) + GRANTS(1, m) + GRANTS(2, m) + 2 * five_voters)
#define LOSES_NOTHING(m) (!CAN_WIN(m) || RANK(m) >= committed)

/* Checks durability at each commit. That is the worst moment for a power cut, since synced logs only grow in a term. */
inline note_commit(m, up_to) {
  committed = MAX(committed, up_to);
  assert(!diverged[m] && LOSES_NOTHING(0) && LOSES_NOTHING(1) && LOSES_NOTHING(2)) /* Durability. */
}

/* --- The leader. The names are those of Core::Impl. */

inline confirm_reads() {
  if
  :: round_under_way && IS_QUORUM(1 + echoed[1] + echoed[2]) && (!PENDING || unmet || MISTAKE_ROUND_IGNORES_CONDITION) ->
    if
    :: !PENDING && !MISTAKE_READ_INDEX_NOT_RAISED -> round_index = MAX(round_index, conditional_index)
    :: else
    fi;
    assert(round_index >= committed_before_round); /* Freshness. */
    round_under_way = false; echoed[1] = false; echoed[2] = false; unmet = false;
    round_index = 0; committed_before_round = 0
  :: else
  fi
}

inline maybe_commit() {
  do
  :: IS_QUORUM((stable[LEADER] > commit) + (match[1] > commit) + (match[2] > commit)) ->
    commit++; note_commit(LEADER, commit)
  :: else -> break
  od;
  confirm_reads()
}

inline maybe_commit_conditionally() {
  if
  :: forwarded_first == commit + 1 && forwarded_last == last[LEADER] && !round_under_way &&
     (stable[LEADER] >= forwarded_last || MISTAKE_OFFERED_BEFORE_SYNC) &&
     (IS_QUORUM(2) || MISTAKE_OFFERED_WITHOUT_QUORUM) ->
    conditional_follower = forwarder; conditional_index = forwarded_last;
    heartbeats[forwarder] = heartbeats[forwarder] | HEARTBEAT(0, conditional_index);
    forwarder = 0; forwarded_first = 0; forwarded_last = 0
  :: else
  fi
}

inline handle_forward_proposal(f, count) {
  last[LEADER] + count <= ENTRIES ->
  forwarder = f; forwarded_first = last[LEADER] + 1; forwarded_last = last[LEADER] + count;
  last[LEADER] = forwarded_last
}

inline send_heartbeat(f) {
  heartbeats[f] = heartbeats[f] | HEARTBEAT(round, (f == conditional_follower && PENDING -> conditional_index : 0))
}

inline handle_heartbeat_response(f, r, is_unmet) {
  round_under_way && (responses[f] & RESPONSE(r, is_unmet)) ->
  echoed[f] = echoed[f] || r == round;
  unmet = unmet || (is_unmet && f == conditional_follower && (r == round || MISTAKE_UNMET_IN_EARLIER_ROUND));
  confirm_reads()
}

/* --- A follower. */

inline commit_if_condition_met(f) {
  if
  :: condition[f] > 0 && condition[f] <= (MISTAKE_MET_BEFORE_SYNC -> last[f] : stable[f]) &&
     (!diverged[f] || MISTAKE_MET_BY_EARLIER_TERM) -> note_commit(f, condition[f]); condition[f] = 0
  :: else
  fi
}

inline handle_heartbeat(f, r, index) {
  (heartbeats[f] & HEARTBEAT(r, index)) ->
  condition[f] = MAX(condition[f], index);
  commit_if_condition_met(f);
  responses[f] = responses[f] | (r > 0 -> RESPONSE(r, index > stable[f]) : 0)
}

/* Any heartbeat of round r reaches follower f, or any response to one reaches the leader. */
inline deliver(f, r) {
  if
  :: d_step { handle_heartbeat(f, r, 0) }
  :: d_step { handle_heartbeat(f, r, 1) }
  :: d_step { handle_heartbeat(f, r, 2) }
  :: d_step { handle_heartbeat_response(f, r, false) }
  :: d_step { handle_heartbeat_response(f, r, true) }
  fi
}

proctype Leader() {
end:
  do
  :: d_step { last[LEADER] < ENTRIES -> last[LEADER]++ } /* A local client proposes. */
  :: d_step { /* OnAppended. */
      stable[LEADER] < last[LEADER] ->
      stable[LEADER]++; maybe_commit(); maybe_commit_conditionally()
    }
  :: d_step { /* StartReads, for a read that has arrived at the last moment. */
      !round_under_way && round < ROUNDS ->
      round++; round_under_way = true; round_index = commit; committed_before_round = committed;
      send_heartbeat(1); send_heartbeat(2)
    }
  :: d_step { /* A lease renewal confirms the leadership by its own means, and starts from Node::commit_bound. */
      assert(MAX(commit, (MISTAKE_RENEWAL_IGNORES_CONDITION -> 0 : conditional_index)) >= committed)
    }
  od
}

/* These are the steps of follower f, and the leader's steps on its messages. */
proctype Follower(byte f) {
end:
  do
  :: d_step { handle_forward_proposal(f, 1) }
  :: d_step { handle_forward_proposal(f, 2) }
  :: d_step { diverged[f] -> diverged[f] = false; last[f] = 0; stable[f] = 0 } /* An append truncates the log. */
  :: d_step { !diverged[f] && last[f] < last[LEADER] -> last[f]++ }            /* An append adds an entry. */
  :: d_step { stable[f] < last[f] -> stable[f]++; commit_if_condition_met(f) }
  :: d_step { !diverged[f] && match[f] < stable[f] -> match[f]++; maybe_commit() } /* An acknowledgement. */
  :: deliver(f, 0)
  :: deliver(f, 1)
  :: deliver(f, 2)
  :: d_step { /* HandleReadIndexRequest answers without a round (follower_read.pml). */
      IS_QUORUM(2) && (!PENDING || MISTAKE_FOLLOWER_READ_IGNORES_CONDITION) ->
      assert(commit >= committed) /* Freshness. */
    }
  :: d_step { last[f] = stable[f]; condition[f] = 0 } /* The follower restarts. */
  od
}

init {
  atomic {
    if
    :: five_voters = true
    :: diverged[1] = true; last[1] = 1; stable[1] = 1 /* This also covers three equal logs, one append later. */
    fi;
    run Leader(); run Follower(1); run Follower(2)
  }
}
