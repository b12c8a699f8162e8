/* whole.h - whole members simulated: the member, the replication core and the store as they are, on virtual time.
 *
 * Everything below them is put in their place at link time, so that nothing of the daemon knows of it: loops, timers,
 * connections (net.c), the mupdate client and the directory behind it (directory.c), SASL, log and clock (ground.c),
 * threads, which become coroutines (threads.c), and the system calls by which the journal is made durable (disk.c),
 * over real files in a directory in memory. All members live in one process and one thread; CURRENT is the one that
 * runs.
 *
 * A schedule costs some 50 ms, a hundred times that of the imitation in tests/sim, and looks where the imitation
 * cannot: at the member's and the store's own code, at segments, and at crashes between any two system calls. */
#ifndef ROOST_TESTS_WHOLE_H
#define ROOST_TESTS_WHOLE_H

#include <stdint.h>
#include <stdio.h>

#include "archiving.h"
#include "buffer.h"
#include "config.h"
#include "local_member.h"
#include "list.h"
#include "loop.h"

#define MEMBERS_MAX 3
#define ARBITER MEMBERS_MAX
#define CLIENTS (MEMBERS_MAX + 1)
#define NODES (MEMBERS_MAX + 2)
#define WRITERS 3
#define LEASE_MS 200
#define MS 1000ull
#define SECOND 1000000ull
#define NEVER UINT64_MAX
#define BEACON (LEASE_MS * MS / 5)

enum packet_kind {
	PACKET_DIAL, /* between members */
	PACKET_UP,
	PACKET_DATA,
	PACKET_CLOSED,
	PACKET_HELLO,   /* to the directory: a client connects */
	PACKET_READY,   /* it is heard */
	PACKET_COMMAND, /* strings: verb, arguments */
	PACKET_ANSWER,  /* OUTCOME and text */
	PACKET_SERVER,  /* strings: server, epoch, master, in-sync */
	PACKET_PROMOTE, /* strings: server, member */
	PACKET_WRITE,   /* a client's operation ID; OUTCOME: enum write_kind */
	PACKET_RESULT,
};

enum write_kind {
	WRITE_APPEND,
	WRITE_CREATE, /* the mailbox that is appended to */
	/* The rest is done by the way, once, whether or not it is answered: */
	WRITE_FLAGS,
	WRITE_EXPUNGE,
	WRITE_COPY,
	WRITE_PLACE,
	WRITE_OTHER_CREATE,
	WRITE_OTHER_DELETE,
	WRITE_OTHER_RENAME,
	WRITE_ATTRIBUTE,
	WRITE_QUOTA, /* of MAILBOX, or of one below it; never so little that mail is refused */
	WRITE_KINDS,
};

struct packet {
	struct packet *next;
	uint64_t at;
	int from;
	enum packet_kind kind;
	uint64_t conn, id;
	bool is_witness; /* of FROM's: it sends, whatever has become of FROM */
	int outcome;
	struct buffer data; /* owned */
};

/* What a file would hold if power was lost now: the bytes before the writes that were not synced, by sector. */
struct sector {
	uint64_t inode, number;
	uint8_t old[512];
	bool is_lost;    /* a sync failed: the kernel will not write it, and says no more about it */
	bool is_adopted; /* while an image is made */
	unsigned group;  /* not 0: all of one operation are there, or none */
};

/* A change of a directory that was not synced. */
struct renamed {
	char *from, *to; /* FROM NULL: TO was removed */
	char *kept;      /* what was at TO before; NULL: nothing */
};

struct wdisk {
	char *dir;
	struct sector *sectors;
	size_t sector_count, sector_cap;
	struct renamed renames[64];
	size_t rename_count;
	unsigned boots, groups;
	uint64_t slow_until, full_until, fail_until;
	uint64_t sync_takes; /* for a thread; 0: no time */
	uint64_t crash_in;   /* so many system calls from now; 0: not */
	bool crash_is_power;
	bool has_image; /* it has crashed: what is in IMAGE counts, and what runs on is a ghost */
};

struct conn;
struct timer;
struct thread;
struct mupdate_client;

struct loop {
	struct whole_member *m;
	struct list posts;
	bool is_stopped;
};

struct whole_member {
	int self;
	bool is_alive, is_starting, is_running; /* RUNNING: on its stack, from the world */
	bool is_stopping;                       /* in order */
	bool needs_directory;                   /* for its next start: this process could not write its identity */
	bool is_ghost;  /* dead: what it still does, while it is taken apart, is seen by nobody */
	bool wants_end; /* it sent itself SIGTERM */
	uint64_t life, paused_until, restart_at;
	double rate;
	uint64_t offset_ms, ghost_ms;
	struct config *config;
	struct own_partitions partitions;
	struct store *store;
	struct archive *archive;
	struct local_member *local_member;
	struct loop loop;
	struct timer *timers;
	struct conn *conns;
	struct thread *threads;
	struct mupdate_client *directory;
	void (*called)(struct conn *c, void *arg); /* who listens */
	void *called_arg;
	struct wdisk disk;
	uint64_t checked;         /* entries compared in this life */
	uint64_t archive_checked; /* identifies the state that archiving_check() has seen */
	bool was_acting;
};

struct sim_client {
	uint64_t op, conn;
	int to;
	uint64_t first_complete_lsn, next_at, give_up_at;
};

/* What the world itself does wrong, to see that it is noticed. */
enum lie {
	LIE_NONE,
	LIE_FILE_SYNC,      /* a sync of a file does nothing */
	LIE_DIRECTORY_SYNC, /* nor of a directory */
	LIE_CLOCK,          /* the clock stands still while the process is stopped */
	LIE_ARBITER,        /* the directory grants whatever is asked */
	LIE_WITNESS,        /* a witness takes a broken network for the end of its process */
	LIE_NUMBERS,        /* asynchronous mode: who takes over leaves no numbers out */
	LIE_GARBAGE,        /* from here on with an archive: a replica takes an unfinished upload for garbage */
	LIE_VERIFICATION,   /* members trust an object without reading it */
	LIE_DELETION,       /* the bucket ignores deletions */
	LIE_COUNT,
};

struct world {
	uint64_t seed, random, now, conns, ops;
	enum lie lie;
	bool packs_early;  /* each second, mail is packed and removed mail is erased */
	bool packs_recent; /* mail is packed while its segments stay */
	bool is_far;       /* the members are at different sites, so turns are pipelined */
	int remote;        /* the member in sync_remote; -1: none */
	bool is_async;
	size_t count;
	struct whole_member members[MEMBERS_MAX];
	struct whole_member *current;
	struct sim_client writers[WRITERS];
	bool writers_rest;
	struct packet *to[NODES];
	uint64_t cut_until[NODES][NODES];
	bool is_directory_up;
	uint64_t directory_up_at;
	struct archive_world archive;
	unsigned flapping;           /* the set of members that were found flapping */
	uint64_t flapping_allowance; /* how much later they may return */
	/* For the checks. */
	uint64_t *agreed; /* hashes of committed entries */
	uint64_t agreed_cap, agreed_last;
	uint64_t *lsn_of_op, op_cap;
	bool *is_acked; /* by operation, as many; asynchronous mode */
	uint64_t acked, acked_last;
	uint64_t held;         /* operations that were acknowledged while a filling member held new mail */
	uint64_t twice_stored; /* messages that were found both in a pack and in the journal */
	uint64_t pipelined;    /* operations that were acknowledged while a later turn awaited its commit */
	/* Asynchronous mode: what was given to clients, by what kind of number and whose: a hash table of entries'
	 * hashes. */
	struct given {
		uint64_t key, entry;
	} * given;
	size_t given_count, given_cap;
	uint64_t level_lsn; /* from here on numbers are left out when a master is replaced; 0: not yet */
	uint64_t mailbox;   /* its id, once a message was delivered */
	uint32_t uid;       /* the newest known */
	char problem[512];
	FILE *trace;
};

extern struct world w;
extern const char *const node_names[NODES];

/* whole.c */
uint64_t chance(uint64_t below);
void tell(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void problem(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* It has crashed: what it does until it is buried happens nowhere. */
bool member_is_unseen(const struct whole_member *m);
void member_crash(struct whole_member *m, bool is_power);
void world_advance(uint64_t limit);
void packet_send(int from, int to, struct packet *p);

/* numbers.c: asynchronous mode. M has committed the entry RAW: what it gives (a UID, a modseq, the id of a mailbox, a
 * UIDVALIDITY) no other one gives. */
void check_numbers(const struct whole_member *m, struct bytes raw);

/* sickness.c: the server is in sync, and has no remote member. */
void sickness_run(void);
/* A master has logged that it keeps the member NAME out for WAIT_MS. */
void sickness_note_flapping(struct bytes name, uint64_t wait_ms);

/* check.c */
void check_new(struct whole_member *m);
bool member_acts(struct whole_member *m);
void check_all(void);
void check_answer(const struct whole_member *m, uint64_t op);
void check_ack(struct whole_member *m, uint64_t op, uint64_t lsn);
bool check_at_rest(void);
bool check_all_there(const struct whole_member *ignored);
void check_tell_state(void);
void check_dumps(void);

/* writers.c */
void writer_take_write(struct whole_member *m, const struct packet *p);
void writer_take_result(const struct packet *p);
uint64_t writer_due(const struct sim_client *r);
void writers_run(void);

/* net.c */
void net_take(struct whole_member *m, struct packet *p);
/* What a member's loop does at the end of each turn. */
void net_settle(struct whole_member *m);
uint64_t net_due(const struct whole_member *m);
void net_run(struct whole_member *m);
/* Everything that is left of a member that has been taken apart. */
void net_clear(struct whole_member *m);
/* The kernel closes what a process had. */
void net_close_all(struct whole_member *m);
void net_break(int a, int b);
uint64_t world_of_ms(const struct whole_member *m, uint64_t ms);

/* threads.c */
uint64_t threads_due(const struct whole_member *m);
void threads_run(struct whole_member *m, bool is_all);
/* False: the caller is a loop, or the world. */
bool threads_is_thread(void);
/* Whether a job of the pool can still run. */
bool threads_have_work(const struct whole_member *m);

/* directory.c */
void directory_init(void);
void directory_fini(void);
void directory_take(struct packet *p);
void directory_client_take(struct whole_member *m, struct packet *p);
uint64_t directory_client_due(const struct whole_member *m);
void directory_client_run(struct whole_member *m);
void directory_client_close(struct whole_member *m);
void directory_down(uint64_t until);
void directory_promote(int to);
int directory_master(void);
/* Whether MEMBER is the master, or may take over. */
bool directory_in_sync(int member);
bool directory_all_in_sync(void);

/* ground.c */
uint64_t member_ms(const struct whole_member *m);

/* witness.c: of the process that M starts next; NULL: it has none. It was killed. */
struct witness *witness_of_next_life(const struct whole_member *m);
void witness_tells(const struct whole_member *m);

/* disk.c */
void disk_init(struct whole_member *m);
void disk_fini(struct whole_member *m);
/* Make the image that a crash leaves now, unless there is one. */
void disk_crash(struct whole_member *m, bool is_power);
/* The image becomes the member's directory. */
void disk_restore(struct whole_member *m);

#endif
