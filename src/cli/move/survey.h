/* survey.h - which server has how much of whose mail, as far as the murder tells. */
#ifndef ROOST_VERBS_SURVEY_H
#define ROOST_VERBS_SURVEY_H

#include "arena.h"
#include "config.h"
#include "fault.h"
#include "map.h"
#include "move_jobs.h"

/* All that SERVER has of one user, or below one shared name. */
struct survey_part {
	char *root;      /* internal: the INBOX, or the first part of the shared names */
	char *server;    /* in lower case */
	char *partition; /* of its first mailbox */
	bool is_spread;  /* others are on another partition: it cannot leave the server so */
	size_t mailboxes;
	uint64_t bytes;
	bool has_root; /* ROOT itself is among the mailboxes */
};

struct survey_server {
	char *name; /* in lower case */
	size_t mailboxes;
	uint64_t bytes;
	bool is_up; /* it has a master */
	bool is_drained;
};

struct survey {
	struct arena arena; /* of the texts */
	struct survey_part *parts;
	size_t part_count, part_room;
	struct map by_key; /* place in PARTS plus 1, as a pointer */
	struct survey_server *servers;
	size_t server_count;
	bool has_bytes; /* all servers that are up have told sizes; else BYTES is 0 everywhere */
};

/* Ask the mupdate server and, WITH_BYTES, the servers. Standard error then names those that are awaited or report no
 * sizes. False with WHY: the mupdate server cannot be asked. The caller ends with survey_fini() in any case. */
bool survey_make(struct survey *s, const struct config *config, bool with_bytes, struct fault *why);
void survey_fini(struct survey *s);
/* The server of that name, in any case; NULL: there is none. */
struct survey_server *survey_server(const struct survey *s, const char *name);
/* How much is in a part, or on a server: bytes, or mailboxes where bytes are not known. */
uint64_t survey_weight(const struct survey *s, size_t mailboxes, uint64_t bytes);
/* The server that has least, among those that are up and not drained; NULL: there is none but BUT. */
struct survey_server *survey_lightest(const struct survey *s, const struct survey_server *but);
/* Add the move of P to W, and count P for TARGET. */
void survey_plan_move(struct move_wishes *w, struct survey_server *source, struct survey_server *target,
                      const struct survey_part *p);

#endif
