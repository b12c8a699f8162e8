/* folder_rename.c - the new names are prepared before the rename, which JMAP's clients cannot see. So nothing is lost
 * if the call is interrupted at any point. */
#include "folder_rename.h"

#include "folder_steps.h"

/* A role can come from the name alone (the specialuse_ keys), and must neither go nor come with it. */
static bool pin_folder_role(struct call *c, unsigned object, struct folder_tree *t, const struct folder *f,
                            struct bytes to)
{
	struct mail_entry entry = { BYTES_LIT(METADATA_SPECIAL_USE), BYTES_LIT("") };
	struct buffer uses = { 0 };
	bool ok;

	if (names_special_use(&t->owner, f->name) == NULL && names_special_use(&t->owner, to) == NULL)
		return true;
	special_use_write(&uses, f->uses);
	if (uses.n > 0)
		entry.value = buffer_bytes(&uses);
	ok = folder_step_entries(c, (struct call_place){ object, FOLDER_PIN_ROLE }, f->name, &entry, 1);
	buffer_fini(&uses);
	return ok;
}

struct moved_subscriptions {
	struct folder_subscription *new_names, *old_names;
	size_t new_count, old_count;
};

static bool list_moved_subscriptions(struct call *c, struct folder_tree *t, struct bytes from, struct bytes to,
                                     struct moved_subscriptions *m)
{
	struct store_view *v = call_view(c);

	if (v == NULL)
		return false;
	m->new_names = arena_array(&t->scratch, t->count, sizeof(*m->new_names));
	m->old_names = arena_array(&t->scratch, t->count, sizeof(*m->old_names));
	for (size_t i = 0; i < t->count; i++) {
		const struct folder *f = t->at[i];
		struct bytes name;
		bool is_subscribed;

		if (f->mailbox == 0 || !names_is_in_tree(f->name, from))
			continue;
		name = bytes_of(
			arena_printf(&t->scratch, "%.*s%.*s", BYTES_FMT(to), BYTES_FMT(bytes_from(f->name, from.n))));
		is_subscribed = store_view_is_subscribed(v, c->task.user.names.user, f->name);
		if (store_view_is_subscribed(v, c->task.user.names.user, name) != is_subscribed)
			m->new_names[m->new_count++] = (struct folder_subscription){ name, is_subscribed };
		if (is_subscribed)
			m->old_names[m->old_count++] = (struct folder_subscription){ f->name, false };
	}
	store_view_close(&v);
	return true;
}

/* Subscriptions to names without mailboxes do no harm, so this leaves the call's refusal as it is. */
static void clean_up_subscriptions(struct call *c, struct folder_subscription *changes, size_t count)
{
	json_t *refusal = c->refusal;

	c->refusal = NULL;
	(void)folder_step_subscribe(c, changes, count);
	json_decref(c->refusal);
	c->refusal = refusal;
}

bool folder_rename(struct call *c, unsigned object, struct folder_tree *t, const struct folder *f, struct bytes to)
{
	struct moved_subscriptions m = { 0 };

	if (c->is_owner && (!pin_folder_role(c, object, t, f, to) || !list_moved_subscriptions(c, t, f->name, to, &m)))
		return false;
	if (folder_step_subscribe(c, m.new_names, m.new_count) && folder_step_rename(c, object, f->name, to)) {
		clean_up_subscriptions(c, m.old_names, m.old_count);
		return !call_has_failed(c);
	}
	if (call_has_failed(c)) /* the rename may have been committed */
		return false;
	for (size_t i = 0; i < m.new_count; i++)
		m.new_names[i].subscribes = !m.new_names[i].subscribes;
	clean_up_subscriptions(c, m.new_names, m.new_count);
	return false;
}
