/* mailbox_subscribe.c - a subscription is a name that is stored under the user's name. */
#include "mail_call.h"
#include "mail_mailbox.h"

void mail_subscribe(const struct mail_user *u, struct bytes name, bool subscribes, mail_done_fn *done)
{
	struct submission *sub = submission_new(u->client);

	sub->intent.op = subscribes ? INTENT_SUBSCRIBE : INTENT_UNSUBSCRIBE;
	sub->intent.subscribe.user = arena_copy(&sub->arena, u->names.user);
	sub->intent.subscribe.name = arena_copy(&sub->arena, name);
	mail_submit(u, sub, done);
}
