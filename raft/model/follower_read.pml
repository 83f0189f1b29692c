/*
 * Follower reads without a round (Core::Impl::HandleReadIndexRequest): a leader that forms a quorum with the sender of
 * a ReadIndexRequest answers at once with its commit index.
 *
 * Property
 *   Freshness: the read index covers every write that was answered before the read began.
 *
 * The model has three voters and a learner, and follows them through three terms. A deposed leader goes on until it
 * hears of a later term. The reader is a voter or the learner; it asks twice and may restart at any time. Requests and
 * responses may arrive late, twice or never, and acknowledgements late or never. An election is one step, and so is
 * copying the leader's log to a follower's disk. conditional_commit.pml covers reads that take a round, and reads
 * during a conditional commit. Changes of membership are left out.
 */

#define TERMS 3
#define WRITES 1 /* The no-op of each term counts as a write too. */
#define REQUESTS 2
#define LEARNER 3 /* The voters are 0, 1 and 2. */
#define NOBODY 4

#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* The state of each member. All begin in term 1 under member 0, whose no-op (index 0) is committed. */
byte term[4] = 1, leader[4];
byte last[3], last_term[3] = 1;

/* The state of each leader. A new leader knows of no commit, which is the worst case. */
byte term_start[4], commit[4];
byte acknowledged[4]; /* A follower has stored the log up to here, and its acknowledgement is on the way. */
byte writes;

/* The reader's state (ForwardedReads). */
byte reader;
byte durable_term = 1;
byte next_number = 1;
byte awaited;              /* The number of the request that the read waits for, or 0. */
byte answered_before_read; /* Only the property uses this variable and the next. */
byte answered;

/* The network holds each request, and the first response to it. A later response has no lower index. */
typedef Exchange {
  byte number, to, in_term;
  bool has_response;
  byte index
};
Exchange sent[REQUESTS];
byte requests;

#define LEADS(m) (leader[m] == m)
#define UP_TO_DATE(a, b) (last_term[a] > last_term[b] || (last_term[a] == last_term[b] && last[a] >= last[b]))

inline end_read() {
  awaited = 0; answered_before_read = 0
}

/* BecomeFollower, or BecomeLeader if the member is the new leader. */
inline follow(member, new_term, new_leader, syncs) {
  if
  :: member == reader && (term[member] != new_term || leader[member] != new_leader) -> end_read()
  :: else
  fi;
  term[member] = new_term; leader[member] = new_leader;
  term_start[member] = 0; commit[member] = 0; acknowledged[member] = 0;
  durable_term = (member == reader && syncs -> term[member] : durable_term)
}

inline elect(candidate, voter) {
  !LEADS(candidate) && term[candidate] < TERMS && term[voter] <= term[candidate] && UP_TO_DATE(candidate, voter) ->
  follow(candidate, term[candidate] + 1, candidate, true);
  follow(voter, term[candidate], NOBODY, !MISTAKE_VOTE_BEFORE_SYNC);
  last[candidate]++; last_term[candidate] = term[candidate];
  term_start[candidate] = last[candidate]
}

inline heartbeat(from, member) {
  LEADS(from) && term[member] <= term[from] -> follow(member, term[from], from, true)
}

inline replicate(from, member) {
  heartbeat(from, member);
  last[member] = last[from]; last_term[member] = last_term[from];
  acknowledged[from] = last[from]
}

inline handle_request(i) {
  i < requests && !sent[i].has_response && sent[i].to == m && LEADS(m) && sent[i].in_term == term[m] &&
      (commit[m] >= term_start[m] || MISTAKE_READ_BEFORE_TERM_COMMIT) && /* KnowsCommitIndex. */
      (reader != LEARNER || MISTAKE_ANY_SENDER_CONFIRMS) ->              /* FormsQuorumWith. */
  sent[i].has_response = true; sent[i].index = commit[m]
}

inline handle_response(i) {
  sent[i].has_response && sent[i].number == awaited && sent[i].to == leader[reader] && sent[i].in_term == term[reader] ->
  assert(sent[i].index >= answered_before_read); /* Freshness. */
  end_read()
}

proctype Voter(byte m; byte a; byte b) { /* The other voters are a and b. */
end:
  do
  :: d_step { elect(m, a) }
  :: d_step { elect(m, b) }
  :: d_step { heartbeat(m, a) }
  :: d_step { heartbeat(m, b) }
  :: d_step { heartbeat(m, reader) }
  :: d_step { replicate(m, a) }
  :: d_step { replicate(m, b) }
  :: d_step { LEADS(m) && writes < WRITES -> writes++; last[m]++ }
  :: d_step { LEADS(m) && acknowledged[m] > commit[m] -> commit[m] = acknowledged[m]; answered = MAX(answered, commit[m]) }
  :: d_step { handle_request(0) }
  :: d_step { handle_request(1) }
  od
}

proctype Reader() {
end:
  do
  :: d_step { /* A read begins, and any earlier one is given up. */
      requests < REQUESTS && leader[reader] != NOBODY && !LEADS(reader) ->
      sent[requests].number = next_number; sent[requests].to = leader[reader]; sent[requests].in_term = term[reader];
      awaited = next_number; answered_before_read = answered;
      next_number++; requests++
    }
  :: d_step { MISTAKE_READ_JOINS_EARLIER_REQUEST && awaited != 0 -> answered_before_read = answered }
  :: d_step { handle_response(0) }
  :: d_step { handle_response(1) }
  :: d_step { /* The reader restarts. */
      follow(reader, durable_term, NOBODY, true);
      next_number = (MISTAKE_NUMBERS_REPEAT -> 1 : next_number)
    }
  od
}

init {
  atomic {
    if
    :: reader = 0
    :: reader = 1 /* Member 2 is symmetric to this one. */
    :: reader = LEARNER
    fi;
    run Voter(0, 1, 2); run Voter(1, 0, 2); run Voter(2, 0, 1); run Reader()
  }
}
