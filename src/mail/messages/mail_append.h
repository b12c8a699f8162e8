/* mail_append.h - adds a user's new messages to a mailbox, perhaps in place of an old one. */
#ifndef ROOST_MAIL_MESSAGES_MAIL_APPEND_H
#define ROOST_MAIL_MESSAGES_MAIL_APPEND_H

#include "mail_messages.h"
#include "new_message.h"

struct appended_message {
	size_t size; /* of its part of the bytes */
	struct message_form form;
	uint32_t flags; /* enum imap_flag; those that the user may not set are left out, and so are keywords */
	const struct bytes *keywords;
	size_t keyword_count;
	int64_t internaldate; /* seconds since 1970 UTC */
	const struct mail_annotation *annotations;
	size_t annotation_count;
};

struct mail_append {
	struct bytes target;
	const struct appended_message *messages;
	size_t count;                    /* at least 1 */
	struct buffer bytes;             /* of all messages, one after the other; given, and zeroed by the call */
	struct inflight_share share;     /* counts these bytes (client_charge()); likewise */
	uint64_t max_message, max_total; /* bytes, after line ends have been converted */

	uint32_t replaced; /* the UID of a message that is removed in the same change; 0: none */
	struct mail_handle replaced_in;

	void *tag; /* for the result */
	/* Called, perhaps from within mail_append(), when a single message has been submitted such that no later change
	 * can overtake it. The client may then submit the next one without waiting for the result. May be NULL. */
	void (*submitted)(struct client *c, void *tag);
};

/* Add all messages or none, by the rules of mail_user.h. answer->new_uids is one range. Large messages are prepared on
 * the pool, at the rate that `imap_append_rate` allows. Errors: those of mail_copy(); TOO_BIG, NO_PART; CANNOT for an
 * empty message; HAS_NUL, with error.at. */
void mail_append(const struct mail_user *u, struct mail_append *append, mail_done_fn *done);
/* Call this instead for a repeated command (client->is_repeated), whose messages need not be read again. REPLACED_IN is
 * NULL unless it replaces a message. */
void mail_append_repeat(const struct mail_user *u, const struct mail_handle *replaced_in, void *tag,
                        mail_done_fn *done);

#endif
