/* body_suspect.h - names a stored message as the calling thread's input (suspect.h). Its key depends only on its bytes,
 * so a copy is recognized in any mailbox and on any server. */
#ifndef ROOST_ENGINE_STORE_BODY_BODY_SUSPECT_H
#define ROOST_ENGINE_STORE_BODY_BODY_SUSPECT_H

#include "body.h"
#include "suspect.h"

struct body_scope {
	struct suspect_scope scope; /* first */
	struct suspect suspect;
	const struct body_handle *handle;
	struct store_view *view;
	const struct message *message;
};

/* Both begin a scope, which body_leave() must end whatever the result is, and borrow their arguments until then.
 * False: the message is left out, and must not be decoded. H may be empty. */
bool body_enter(struct body_scope *s, const struct body_handle *h, enum suspect_waits waits);
/* This one usually reads nothing, so it suits a loop over a mailbox. The thread may wait only for locks. */
bool body_enter_message(struct body_scope *s, struct store_view *v, const struct message *m);
void body_leave(struct body_scope *s);

#endif
