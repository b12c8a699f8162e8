/* expunged_list.h - the expunged messages that the masters keep, and their senders and subjects. Blocks. */
#ifndef ROOST_CLI_EXPUNGED_LIST_H
#define ROOST_CLI_EXPUNGED_LIST_H

#include "masters.h"
#include "mime_headline.h"

struct expunged_message {
	struct bytes mailbox, server;
	uint64_t uid, size;
	int64_t expunged, received;
	bool was_asked;    /* for its headline */
	bool has_headline; /* a server of an earlier release sends none */
	struct mime_headline headline;
};

/* Set MASTERS, whose arena holds the list, and SINCE. */
struct expunged_list {
	struct masters *masters;
	int64_t since; /* messages that were expunged before this time are left out */
	struct expunged_message *at;
	size_t count, cap;
};

/* Append the messages of MAILBOX, which is on SERVER, in the order of their UIDs. Both names are borrowed. */
bool expunged_list_add(struct expunged_list *l, struct bytes mailbox, struct bytes server, struct fault *why);
/* Get the headline of the message at POSITION, and in the same request those of some that follow it. */
bool expunged_list_describe(struct expunged_list *l, size_t position, struct fault *why);

#endif
