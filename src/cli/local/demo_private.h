/* demo_private.h - the inside of `roost demo`; for its own files only. */
#ifndef ROOST_VERBS_DEMO_PRIVATE_H
#define ROOST_VERBS_DEMO_PRIVATE_H

#include <netinet/in.h>

#include "imap_reader.h"
#include "murder_private.h"

#define DEMO_USERS 10
#define DEMO_CLIENTS 100
#define DEMO_SERVERS 2
#define DEMO_TEXT 160

/* Each INBOX has clients that read, that wait in IDLE, and that add messages; and one that looks for what was added. */
enum demo_task { DEMO_CHECKS, DEMO_READS, DEMO_WAITS, DEMO_WRITES };
enum demo_step { STEP_DOWN, STEP_GREETING, STEP_LOGIN, STEP_SELECT, STEP_REST, STEP_ASKED, STEP_IDLE };

struct demo_client {
	enum demo_task task;
	enum demo_step step;
	size_t user;
	int fd;            /* -1: not connected */
	uint64_t due_ms;   /* when it does something by itself */
	uint64_t asked_ms; /* it waits for an answer since then; 0: it does not */
	size_t last_uid;   /* up to which it has read */
	size_t change;     /* what it has sent */
	struct imap_collector input;
};

/* A message that a client has sent. */
struct demo_change {
	size_t user;
	uint64_t acknowledged_ms; /* 0: not */
	unsigned found;
};

struct demo_user {
	uint64_t told_ms, checked_ms; /* what was acknowledged before CHECKED_MS has been found, if it is there */
};

struct demo_counts {
	size_t connected, acknowledged, once, lost, twice;
};

struct demo {
	uint64_t seconds; /* as asked for */
	struct murder *m;
	struct sockaddr_in front;
	struct demo_user users[DEMO_USERS];
	struct demo_client clients[DEMO_CLIENTS];
	struct demo_change *changes;
	size_t change_count, change_room;
	size_t disconnected, refused, kills;
	uint64_t pause_ms;           /* the longest */
	bool is_ending, is_checking; /* nobody begins anything; then only DEMO_CHECKS do */
	struct demo_counts counts;   /* as shown last */
	uint64_t began_ms, kill_ms, look_ms, shown_ms;
	char state[DEMO_SERVERS][DEMO_TEXT], event[DEMO_TEXT]; /* of each server; the last kill */
};

/* demo_clients.c */
/* Wait for what comes, at most a moment, and let each client do what is due. */
void demo_turn(struct demo *d);
/* Whether nobody waits for an answer, or has to check. */
bool demo_is_at_rest(const struct demo *d);
/* Have new sessions read all mailboxes from the beginning. */
void demo_check_again(struct demo *d);
/* Count again, and see who waits longer than anybody before. */
void demo_count(struct demo *d);

/* demo_kills.c: kill a master when its time has come and its partner is ready. */
void demo_kill_masters(struct demo *d);

/* demo_view.c: redraw the terminal, or print a line a second. */
void demo_show(struct demo *d, bool is_last);

#endif
