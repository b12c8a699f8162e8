/* intent_subject.h - which mailboxes and users an intent is about, for the code that chooses its partition or delays
 * it during a move. Any thread. */
#ifndef ROOST_STORE_CHANGES_INTENT_SUBJECT_H
#define ROOST_STORE_CHANGES_INTENT_SUBJECT_H

#include "intent.h"

enum subject_kind {
	SUBJECT_NAME,       /* a mailbox by NAME; it need not exist. An empty NAME is the server */
	SUBJECT_NEW_NAME,   /* the same, for a mailbox that the intent creates */
	SUBJECT_ID,         /* a mailbox by *ID */
	SUBJECT_QUOTA_ROOT, /* NAME, which need not be a mailbox */
	SUBJECT_USER,       /* the data of user NAME that belongs to no mailbox */
};

/* The pointers point into the intent, so that the caller can complete it for one partition. That does not work with
 * ROUTE_NAMED, where they may point to temporary copies. */
struct intent_subject {
	enum subject_kind kind;
	struct bytes name;
	mailbox_id_t *id;       /* SUBJECT_ID */
	struct bytes partition; /* SUBJECT_NEW_NAME: where it belongs unless another subject decides; may be empty */
	uint32_t *uidvalidity_above; /* SUBJECT_NEW_NAME: see struct intent_create */
};

typedef void intent_subject_fn(void *arg, const struct intent_subject *subject);

/* Call FN for each subject of IN. Intents that maintain a partition, and those that carry out a move, have none, so a
 * move never delays them. */
void intent_each_subject(struct intent *in, intent_subject_fn *fn, void *arg);

/* How the partition of an intent is chosen. */
enum intent_route {
	ROUTE_BY_SUBJECTS = 1, /* all subjects must be on one partition */
	ROUTE_BY_TARGETS,      /* each target in intent.append is sent to the partition of its mailbox */
	ROUTE_TO_ALL,          /* each partition gets a copy */
	ROUTE_NAMED,           /* the submitter must name the partition */
};
enum intent_route intent_route(const struct intent *in);

/* Whether IN stores mailboxes from another server, or removes the copy that a move has left. The in-sync set must have
 * such a change before it is answered, even in asynchronous mode: the source then deletes its copy, salvage does not
 * restore arriving mailboxes, and a removed copy must not reappear. */
bool intent_moves_mailboxes(const struct intent *in);

#endif
