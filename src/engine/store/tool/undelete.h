/* undelete.h - what an operator asks of a running member about expunged messages: files in DIR/undelete
 * (docs/internals/formats.md). The verb writes "NAME.request", the daemon takes it away and writes "NAME.answer", a
 * line, which the verb takes away. */
#ifndef ROOST_STORE_CHANGES_UNDELETE_H
#define ROOST_STORE_CHANGES_UNDELETE_H

#include "arena.h"
#include "store.h"

struct undelete_request {
	char *name;                    /* of the request; owned */
	struct intent_undelete intent; /* its memory is A's */
	struct arena a;
};

/* Write a request for DIR's partition. *name_r is the caller's. */
bool undelete_ask(const char *dir, const struct intent_undelete *in, char **name_r, struct fault *why);
/* Take the answer to NAME. false: there is none yet. */
bool undelete_answered(const char *dir, const char *name, struct buffer *text);
/* Take the request back; false: it was taken up already. */
bool undelete_give_up(const char *dir, const char *name);

/* The daemon: take the next request, if there is one. What is no request is removed. The caller frees by
 * undelete_fini(). */
bool undelete_take(const char *dir, struct undelete_request *r_r);
void undelete_fini(struct undelete_request *r);
bool undelete_answer(const char *dir, const char *name, const char *text, struct fault *why);

/* UIDs as "3,7:9", at most UNDELETE_RANGES ranges. */
#define UNDELETE_RANGES 1000
bool undelete_parse_uids(struct bytes text, struct arena *a, struct intent_undelete *in);

#define UNDELETE_MAX_DESCRIBED 100 /* messages in one XKEPT DESCRIBE */

/* Call FN for at most MAX expunged messages that the mailbox NAME still keeps, from the UID FIRST on. V is a view of
 * one partition, and can return M's summary. OK, NO_MAILBOX or FAILED. */
typedef void undelete_list_fn(void *arg, const struct message *m, int64_t expunged_s);
enum store_result undelete_list_view(struct store_view *v, struct bytes name, uint32_t first, size_t max,
                                     undelete_list_fn *fn, void *arg);

#endif
