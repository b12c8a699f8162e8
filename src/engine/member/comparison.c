/* comparison.c - the digest of the mailboxes here, and a merge of two lists that are in byte order. */
#include "comparison.h"

#include "names.h"
#include "view_digests.h"
#include "view_others.h"

/* ROW is NULL: the directory does not have it. */
static void compare_mailbox(struct store_view *v, mailbox_id_t id, const struct listed *row,
                            const struct comparison_events *events, void *arg)
{
	struct mailbox mailbox;

	if (store_view_mailbox_by_id(v, id, &mailbox, NULL) != STORE_OK)
		return;
	if (row == NULL || !row->is_active || row->partition != partition_of(id) || !bytes_equal(mailbox.acl, row->acl))
		events->on_missing(arg, &mailbox);
}

/* The next step begins at NAME. Only the directory can have one that is too long for a key. */
static void stop_at(struct comparison *c, struct bytes name)
{
	buffer_clear(&c->from);
	buffer_add(&c->from, bytes_sub(name, 0, MAILBOX_NAME_MAX + 1));
}

void comparison_restart(struct comparison *c, struct bytes from, struct bytes end)
{
	comparison_fini(c);
	stop_at(c, from);
	buffer_add(&c->end, end);
}

static bool next_name(const struct comparison *c, struct view_names *it, struct bytes *name_r, mailbox_id_t *id_r)
{
	return view_names_next(it, name_r, id_r) &&
	       (c->end.n == 0 || bytes_compare(*name_r, buffer_bytes(&c->end)) < 0);
}

/* Returns the buffer that the walk borrows, because the step writes C->from. */
static struct buffer begin_walk(struct comparison *c, struct store_view *v, struct view_names *it_r)
{
	const struct buffer from = c->from;

	c->from = (struct buffer){ 0 };
	store_view_names_from(v, BYTES_NONE, buffer_bytes(&from), it_r);
	return from;
}

bool comparison_take_kept_sum(struct comparison *c, struct store_view *v)
{
	struct list_digest sum;
	size_t count;

	if (!store_view_list_digest(v, &sum, &count))
		return false;
	c->sum = sum;
	c->summed = count;
	return true;
}

enum comparison_state comparison_sum(struct comparison *c, struct store_view *v, const struct store_set *set)
{
	enum comparison_state state = COMPARISON_DONE;
	struct view_names it;
	struct buffer from = begin_walk(c, v, &it);
	struct bytes name;
	mailbox_id_t id;

	for (size_t done = 0; next_name(c, &it, &name, &id); done++) {
		struct mailbox mailbox;

		if (done == COMPARISON_STEP) {
			stop_at(c, name);
			state = COMPARISON_MORE;
			break;
		}
		if (names_is_deleted(name, NULL, NULL) || store_view_mailbox_by_id(v, id, &mailbox, NULL) != STORE_OK)
			continue;
		list_digest_add(&c->sum,
		                list_digest_of(name, true, bytes_of(set->names[partition_of(id)]), mailbox.acl));
		c->summed++;
	}
	if (it.result != STORE_OK || store_view_has_failed(v))
		state = COMPARISON_FAILED;
	view_names_end(&it);
	buffer_fini(&from);
	return state;
}

static enum comparison_state merge_some(struct comparison *c, struct view_names *it,
                                        const struct comparison_events *events, void *arg)
{
	struct bytes name = BYTES_NONE;
	mailbox_id_t id;
	bool has_name = next_name(c, it, &name, &id);

	for (size_t done = 0; it->result == STORE_OK && !store_view_has_failed(it->view); done++) {
		const struct listed *row = c->row < c->listed.n ? &c->listed.rows[c->row] : NULL;
		int order = row == NULL ? -1 : !has_name ? 1 : bytes_compare(name, row->name);

		if (row == NULL && !has_name)
			return COMPARISON_DONE;
		if (done == COMPARISON_STEP) {
			stop_at(c, order > 0 ? row->name : name);
			return COMPARISON_MORE;
		}
		if (order > 0) {
			events->on_surplus(arg, row->name);
			c->row++;
			continue;
		}
		if (!names_is_deleted(name, NULL, NULL)) { /* the directory is not to know those that are kept */
			compare_mailbox(it->view, id, order == 0 ? row : NULL, events, arg);
			c->row += order == 0;
		}
		has_name = next_name(c, it, &name, &id);
	}
	return COMPARISON_FAILED;
}

enum comparison_state comparison_step(struct comparison *c, struct store_view *v,
                                      const struct comparison_events *events, void *arg)
{
	struct view_names it;
	struct buffer from = begin_walk(c, v, &it);
	const enum comparison_state state = merge_some(c, &it, events, arg);

	view_names_end(&it);
	buffer_fini(&from);
	return state;
}

void comparison_fini(struct comparison *c)
{
	listed_fini(&c->listed);
	buffer_fini(&c->from);
	buffer_fini(&c->end);
	*c = (struct comparison){ 0 };
}
