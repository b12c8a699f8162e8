/* intent_effect.h - what an answered intent has done to mail, in the terms of the log and of `roost trace`. */
#ifndef ROOST_STORE_CHANGES_INTENT_EFFECT_H
#define ROOST_STORE_CHANGES_INTENT_EFFECT_H

#include "intent.h"

/* "The messages" are those in the answer's uids, and "their copies" those in its new_uids. */
enum effect_kind {
	EFFECT_DELIVERED, /* the message of APPEND was offered to its targets, which have their own results */
	EFFECT_ADDED,     /* BODY was added to the mailbox under UID */
	EFFECT_EXPUNGED,  /* the messages were removed from the mailbox */
	EFFECT_COPIED,    /* the messages of the mailbox have their copies in TARGET */
	EFFECT_RESTORED,  /* the same, from expunged messages */
	EFFECT_CREATED,
	EFFECT_RENAMED, /* to TARGET */
	EFFECT_DELETED,
	EFFECT_DEPARTED, /* the mailbox was deleted here because it has moved */
	EFFECT_PURGED,   /* a deleted mailbox was to be removed permanently */
};

struct intent_effect {
	enum effect_kind kind;
	/* The mailbox as it was before the turn: by its id unless that is 0, else by its name. */
	mailbox_id_t mailbox;
	struct bytes name;
	struct bytes target;
	struct bytes body;
	uint32_t uid;
	const struct intent_append *append;
	bool is_salvaged; /* it repeats a change of a lost master */
};

typedef void intent_effect_fn(void *arg, const struct intent_effect *effect);

/* Call FN for each effect of IN, in their order. ANSWER's result must be OK. Changes of flags, rights and attributes
 * are not reported. */
void intent_each_effect(const struct intent *in, const struct intent_answer *answer, intent_effect_fn *fn, void *arg);

#endif
