/*
 * Abstaining (core_abstain.cc): a member that has lost the end of its log keeps term and vote, follows a leader and
 * acknowledges entries, but neither votes nor campaigns until a leader has given the entries back.
 *
 * Properties
 *   Election safety: a term has at most one leader.
 *   Leader completeness: a new leader holds every entry that an earlier term has committed.
 *   Agreement: a commit never contradicts an earlier one.
 *
 * The model has three voters, three terms, one write beside the no-ops, and two losses of any length at any members,
 * so a majority may be damaged. Acknowledgements and a leader's repair target may arrive late, even after a loss, or
 * never. A deposed leader goes on until it hears of a later term. An election is one step. Snapshots and changes of
 * membership are left out.
 */

#define TERMS 3
#define WRITES 1
#define LOSSES 2

/* A log is a number with two bits for the term of each entry. The first entry has the lowest bits. */
#define LENGTH(l) (((l) > 0) + ((l) > 3) + ((l) > 15) + ((l) > 63))
#define PREFIX(l, n) ((l) & ((1 << (2 * (n))) - 1))
#define APPENDED(l, t) ((l) | ((t) << (2 * LENGTH(l))))
#define HOLDS(l, prefix) (PREFIX(l, LENGTH(prefix)) == (prefix))
#define LAST_TERM(l) ((l) > 63 -> (l) >> 6 : ((l) > 15 -> (l) >> 4 : ((l) > 3 -> (l) >> 2 : (l))))
#define UP_TO_DATE(a, b) (LAST_TERM(a) > LAST_TERM(b) || (LAST_TERM(a) == LAST_TERM(b) && LENGTH(a) >= LENGTH(b)))

byte term[3], entries[3];
bool leads[3];
byte acknowledged[3]; /* A follower has stored this much of the leader's log, and its acknowledgement is in flight. */

/* The state of a member that abstains (Abstention). */
bool abstains[3];
byte since[3];
byte target[3]; /* The log that the member must regain, as a leader named it for this repair, or 0. */

/* Only the bounds and the properties use these. */
byte writes, losses;
bool has_leader[TERMS + 1];
byte committed[TERMS + 1];

inline follow(member, new_term) {
  term[member] = new_term; leads[member] = false; acknowledged[member] = 0
}

inline elect(voter) {
  !leads[m] && term[m] < TERMS && term[voter] <= term[m] && UP_TO_DATE(entries[m], entries[voter]) &&
      (!abstains[m] || MISTAKE_ABSTAINER_CAMPAIGNS) && (!abstains[voter] || MISTAKE_ABSTAINER_VOTES) ->
  term[m]++; leads[m] = true;
  follow(voter, term[m]);
  assert(!has_leader[term[m]]); /* Election safety. */
  has_leader[term[m]] = true;
  assert(HOLDS(entries[m], committed[1]) && HOLDS(entries[m], committed[term[m] - 1])); /* Leader completeness. */
  entries[m] = APPENDED(entries[m], term[m])
}

/* The follower stores the leader's first n entries. */
inline replicate(member, n) {
  leads[m] && term[member] <= term[m] && n <= LENGTH(entries[m]) ->
  follow(member, term[m]);
  entries[member] = (HOLDS(entries[member], PREFIX(entries[m], n)) -> entries[member] : PREFIX(entries[m], n));
  acknowledged[m] = (n > LENGTH(acknowledged[m]) -> PREFIX(entries[m], n) : acknowledged[m])
}

inline name_target(member) {
  leads[m] && term[member] <= term[m] && abstains[member] && LAST_TERM(target[member]) != term[m] ->
  follow(member, term[m]);
  target[member] = (MISTAKE_TARGET_IS_THE_COMMIT -> committed[term[m]] : entries[m])
}

#define AGREES(l, t) (HOLDS(l, committed[t]) || HOLDS(committed[t], l))

inline commit() {
  leads[m] && LAST_TERM(acknowledged[m]) == term[m] && acknowledged[m] > committed[term[m]] ->
  assert(AGREES(acknowledged[m], 1) && AGREES(acknowledged[m], 2) && AGREES(acknowledged[m], 3)); /* Agreement. */
  committed[term[m]] = acknowledged[m]
}

/* The member restarts with its first n entries. */
inline lose(n) {
  losses < LOSSES && n < LENGTH(entries[m]) ->
  losses++;
  entries[m] = PREFIX(entries[m], n);
  term[m] = (MISTAKE_TERM_KEPT_ONCE -> LAST_TERM(entries[m]) : term[m]);
  follow(m, term[m]);
  abstains[m] = true; since[m] = term[m];
  target[m] = (MISTAKE_REPAIR_ID_REPEATS -> target[m] : 0)
}

/* Models Core::Impl::EndAbstentionIfRepaired. */
inline end_abstention() {
  abstains[m] && ((target[m] != 0 && HOLDS(entries[m], target[m])) || LAST_TERM(entries[m]) > since[m]) ->
  abstains[m] = false; since[m] = 0; target[m] = 0
}

proctype Member(byte m; byte a; byte b) { /* The other voters are a and b. */
end:
  do
  :: d_step { elect(a) }
  :: d_step { elect(b) }
  :: d_step { leads[m] && writes < WRITES -> writes++; entries[m] = APPENDED(entries[m], term[m]) }
  :: d_step { replicate(a, 0) } :: d_step { replicate(b, 0) }
  :: d_step { replicate(a, 1) } :: d_step { replicate(b, 1) }
  :: d_step { replicate(a, 2) } :: d_step { replicate(b, 2) }
  :: d_step { replicate(a, 3) } :: d_step { replicate(b, 3) }
  :: d_step { replicate(a, 4) } :: d_step { replicate(b, 4) }
  :: d_step { commit() }
  :: d_step { lose(0) } :: d_step { lose(1) } :: d_step { lose(2) } :: d_step { lose(3) }
  :: d_step { name_target(a) }
  :: d_step { name_target(b) }
  :: d_step { end_abstention() }
  od
}

init {
  atomic { /* Member 0 has won term 1 with the vote of member 1. Every other first election is symmetric to this one. */
    term[0] = 1; term[1] = 1; leads[0] = true; has_leader[1] = true; entries[0] = 1;
    run Member(0, 1, 2); run Member(1, 0, 2); run Member(2, 0, 1)
  }
}
