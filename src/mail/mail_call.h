/* mail_call.h - for the mail layer's own use: how a function that takes a mail_done_fn delivers its result.
 *
 * A change that is a single intent uses mail_submit() or mail_refuse(). One that takes several steps keeps its state in
 * a struct that begins with a mail_call, which outlives the client. All on the client's loop. */
#ifndef ROOST_MAIL_MAIL_CALL_H
#define ROOST_MAIL_MAIL_CALL_H

#include "mail_access.h"

/* Submit SUB, and report its outcome to DONE. */
void mail_submit(const struct mail_user *u, struct submission *sub, mail_done_fn *done);
/* The outcome of SUB, which has been answered. */
struct mail_result mail_result_of(const struct submission *sub);
/* Report E to DONE, later. */
void mail_refuse(const struct mail_user *u, const struct mail_error *e, mail_done_fn *done);

struct mail_call {
	struct mail_user user; /* a copy; its client becomes NULL when that has gone */
	struct arena arena;
	struct mail_result result;
	bool is_resent; /* client_will_resend() when the client left, or when the result was delivered */

	/* private: */
	struct list in_client;
	struct loop *loop;
	mail_done_fn *done;
};

/* A zeroed struct of SIZE bytes that begins with the call. The client waits until mail_call_end(). */
void *mail_call_new(size_t size, const struct mail_user *u, mail_done_fn *done);
/* Deliver the result later, then free the call. */
void mail_call_end(struct mail_call *call);
/* Free the call without a result, because another change has taken over its DONE function. */
void mail_call_drop(struct mail_call *call);
/* Deliver the result, an error, later. The call continues as if its client had left. */
void mail_call_abandon(struct mail_call *call);
/* Whether the client still waits for the result. If not, the call's error is set. */
bool mail_call_is_wanted(struct mail_call *call);
/* mail_view() of the call's user. NULL: the call's error is set. */
struct store_view *mail_call_view(struct mail_call *call);
/* For client_fini(). */
void mail_call_detach_all(struct client *c);

#endif
