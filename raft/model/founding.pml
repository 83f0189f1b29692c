/*
 * Founding (server/cluster/founding): empty members choose a charter by single-decree Paxos. The charter holds a random identity
 * and seats the founders' data directories. Any other directory is seated by a commit of the cluster.
 *
 * Properties
 *   Agreement: while no directory is lost, all admitted members belong to one founding.
 *   One cluster: with --initial-cluster-wait-for-all that also holds when directories are lost.
 *   One directory: a founding admits at most one directory for each member id, so no vote is forgotten.
 *   No mixing: a member accepts a hello only from its own founding.
 *
 * The model has three members and two ballots, whose proposers may be the same member. The ballots overlap in any way,
 * and any request or response may be lost. A crash ends a ballot, and everything else is on disk. Two directories may be
 * lost. A commit is one step of a majority. Surveys only delay a ballot and are left out, as are restores, released
 * members and changes of membership.
 */

#define BALLOTS 2
#define LOSSES 2

#define BIT(m) (1 << (m))
#define IS_MAJORITY(set) ((set) == 3 || (set) >= 5)
#define IS_QUORUM(set) (waits_for_all && !MISTAKE_FOUNDS_WITHOUT_ALL -> (set) == 7 : IS_MAJORITY(set))
#define SEAT(f, m) seat[((f) - 1) * 3 + (m)]
#define HAS_SPOKEN(f, m) has_spoken[((f) - 1) * 3 + (m)]
#define IDENTITY(f) (MISTAKE_FOUNDINGS_SHARE_IDENTITY -> 1 : (f))
#define MEMBERS_OF(f) ((founding[0] == (f)) + 2 * (founding[1] == (f)) + 4 * (founding[2] == (f)))

bool waits_for_all;
byte losses;

/* Each member's data directory. A cluster identity is modelled as the number of the ballot that created it. */
byte directory[3] = 1;
byte promised[3], accepted[3], charter[3];
byte founding[3]; /* Zero until the directory is admitted. */

/* The directory that each founding records for each member, or zero. */
byte seat[BALLOTS * 3];
bool has_spoken[BALLOTS * 3]; /* Only the properties use this variable. */

inline forget_ballots(m) {
  promised[m] = 0;
  accepted[m] = 0;
  charter[m] = 0
}

inline admit(m, f) {
  assert(!HAS_SPOKEN(f, m)); /* One directory */
  HAS_SPOKEN(f, m) = true;
  founding[m] = f;
  forget_ballots(m);
  assert((losses > 0 && !waits_for_all) || (MEMBERS_OF(f) | MEMBERS_OF(0)) == 7) /* Agreement, one cluster */
}

/* These macros belong to a ballot. Its proposer answers its own requests first. */
#define IS_ALIVE (directory[proposer] == own_directory && founding[proposer] == 0)
#define ANSWERS(m) (IS_ALIVE && !(heard & BIT(m)) && (heard != 0 || m == proposer) && founding[m] == 0 && promised[m] <= b)

inline prepare(m) {
  atomic {
    ANSWERS(m) ->
    promised[m] = b;
    if
    :: m != proposer /* The response is lost. */
    :: heard = heard | BIT(m);
       SEAT(b, m) = directory[m];
       if
       :: accepted[m] > newest && !MISTAKE_IGNORES_ACCEPTED_CHARTER -> newest = accepted[m]; value = charter[m]
       :: else
       fi
    fi
  }
}

/* A lost response needs no branch here, because the proposer is free not to go on. */
inline accept(m) {
  d_step { ANSWERS(m) -> promised[m] = b; accepted[m] = b; charter[m] = value; heard = heard | BIT(m) }
}

proctype Ballot(byte b; byte proposer) {
  byte own_directory, heard, newest, value = b;
  own_directory = directory[proposer];
end_prepare:
  do
  :: prepare(0)
  :: prepare(1)
  :: prepare(2)
  :: atomic { IS_QUORUM(heard) -> heard = 0; newest = 0; break }
  od;
end_accept:
  do
  :: accept(0)
  :: accept(1)
  :: accept(2)
  :: d_step { IS_ALIVE && IS_QUORUM(heard) && SEAT(value, proposer) == own_directory -> admit(proposer, value) }
  od
}

#define IS_NEW_TO(peer) (founding[m] == 0 && founding[peer] != 0)
#define ACCEPTS(said) ((said) == 0 || (said) == IDENTITY(founding[m]))

inline meet(peer) {
  if
  :: d_step { /* The peer reports that the cluster has recorded this directory. */
       IS_NEW_TO(peer) &&
       (SEAT(founding[peer], m) == directory[m] || (MISTAKE_VACANT_SEAT_ADMITS && SEAT(founding[peer], m) == 0)) ->
       admit(m, founding[peer])
     }
  :: d_step { /* The cluster commits an entry that records this directory. */
       IS_NEW_TO(peer) && IS_MAJORITY(MEMBERS_OF(founding[peer])) && SEAT(founding[peer], m) == 0 ->
       SEAT(founding[peer], m) = directory[m]
     }
  :: d_step { /* No mixing: a peer of another founding says hello, from its listed address or from a new one. */
       founding[m] != 0 && founding[peer] != 0 && founding[m] != founding[peer] ->
       assert(!ACCEPTS(IDENTITY(founding[peer])));
       assert(!ACCEPTS((MISTAKE_MOVED_HELLO_OMITS_IDENTITY -> 0 : IDENTITY(founding[peer]))))
     }
  fi
}

proctype Member(byte m) {
end:
  do
  :: meet((m + 1) % 3)
  :: meet((m + 2) % 3)
  :: d_step { losses < LOSSES -> losses++; directory[m]++; founding[m] = 0; forget_ballots(m) }
  od
}

init {
  atomic {
    if
    :: waits_for_all = true
    :: skip
    fi;
    run Member(0);
    run Member(1);
    run Member(2);
    run Ballot(1, 0);
    if /* The members are symmetric, so two choices cover all. */
    :: run Ballot(2, 0)
    :: run Ballot(2, 1)
    fi
  }
}
