/* body_suspect.c - the keys and names of stored messages. The low bits of a key are the message's size, so the hash has
 * to be looked up only after a crash, or if a message of that size is left out. */
#include "body_suspect.h"

#include "store_view.h"

#define KEY_SIZE_MASK UINT64_C(0xfffff)

static uint64_t suspect_key_of_body(const struct body_handle *h)
{
	return h->id == 0 ? 0 : (h->hash & ~KEY_SIZE_MASK) | (h->size & KEY_SIZE_MASK);
}

static uint64_t suspect_key_of_message(const struct body_scope *s)
{
	struct body_handle h;
	struct fault why;

	(void)body_of(s->view, s->message, &h, &why);
	return suspect_key_of_body(&h);
}

/* The process is ending, so a new view is never closed. */
static void complete_body_suspect(struct suspect_scope *scope)
{
	struct body_scope *s = (struct body_scope *)scope;
	const struct body_handle *h = s->handle;
	struct mailbox box;

	if (h == NULL)
		s->suspect.key = suspect_key_of_message(s);
	else if (h->id != 0)
		s->view = store_view_open(h->store, NULL);
	if (s->view != NULL &&
	    store_view_mailbox_by_id(s->view, h != NULL ? h->mailbox : s->message->mailbox, &box, NULL) == STORE_OK) {
		s->suspect.what = box.name;
		s->suspect.uid = h != NULL ? h->uid : s->message->uid;
	}
}

bool body_enter(struct body_scope *s, const struct body_handle *h, enum suspect_waits waits)
{
	s->suspect = (struct suspect){ .key = suspect_key_of_body(h), .kind = SUSPECT_MESSAGE, .size = h->size };
	s->handle = h;
	s->view = NULL;
	suspect_enter(&s->scope, &s->suspect, waits);
	s->scope.complete = complete_body_suspect;
	return !suspect_is_left_out(s->suspect.key);
}

bool body_enter_message(struct body_scope *s, struct store_view *v, const struct message *m)
{
	s->suspect = (struct suspect){ .kind = SUSPECT_MESSAGE, .size = m->size };
	s->handle = NULL;
	s->view = v;
	s->message = m;
	suspect_enter(&s->scope, &s->suspect, WAITS_FOR_LOCKS);
	s->scope.complete = complete_body_suspect;
	return !suspect_may_be_left_out(m->size, KEY_SIZE_MASK) || !suspect_is_left_out(suspect_key_of_message(s));
}

void body_leave(struct body_scope *s)
{
	suspect_leave(&s->scope);
}
