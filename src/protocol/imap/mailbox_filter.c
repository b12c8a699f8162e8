/* mailbox_filter.c - see mailbox_filter.h. Below a mailbox is what the client sees below it: with altnamespace INBOX/x
 * is below INBOX, and its internal name is not what that of INBOX is to others.
 *
 * A resolved filter's names are sorted so that a tree is contiguous, and are found by bisection. */
#include "mailbox_filter.h"

#include "order.h"

static bool is_below_name(struct bytes internal, struct bytes parent, bool is_one_level)
{
	return names_is_below(internal, parent) &&
	       (!is_one_level || bytes_find(bytes_from(internal, parent.n + 1), '.') == internal.n - parent.n - 1);
}

static bool is_below(const struct names *n, struct bytes internal, struct bytes parent, bool is_one_level)
{
	struct buffer shown = { 0 };
	bool is;

	names_parent_of_children(n, parent, &shown);
	is = is_below_name(internal, buffer_bytes(&shown), is_one_level);
	buffer_fini(&shown);
	return is;
}

/* Byte order, but with the separator before all other bytes. */
static int compare_names(const void *a, const void *b)
{
	const struct bytes *x = a, *y = b;
	size_t i = 0;

	while (i < x->n && i < y->n && x->p[i] == y->p[i])
		i++;
	if (i == x->n || i == y->n)
		return (x->n > i) - (y->n > i);
	return x->p[i] == '.' ? -1 : y->p[i] == '.' ? 1 : x->p[i] - y->p[i];
}

/* The last of F's names that does not sort after INTERNAL; NULL: there is none. */
static const struct bytes *name_up_to(const struct mailbox_filter *f, struct bytes internal)
{
	size_t low = 0, high = f->name_count;

	while (low < high) {
		size_t mid = low + (high - low) / 2;

		if (compare_names(&f->names[mid], &internal) <= 0)
			low = mid + 1;
		else
			high = mid;
	}
	return low > 0 ? &f->names[low - 1] : NULL;
}

static bool has_name(const struct mailbox_filter *f, struct bytes internal)
{
	const struct bytes *name = name_up_to(f, internal);

	return name != NULL && bytes_equal(*name, internal);
}

/* For FILTER_SUBTREE and FILTER_SUBTREE_ONE. */
static bool is_in_trees(const struct mailbox_filter *f, const struct names *n, struct bytes internal)
{
	const bool is_one_level = f->kind == FILTER_SUBTREE_ONE;
	const struct bytes *name = name_up_to(f, internal);
	struct buffer inbox = { 0 };
	bool is_in;

	if (name == NULL || bytes_equal(*name, internal))
		return name != NULL;
	/* No subtree's name is below another, so only the nearest one can be above INTERNAL. */
	if (is_one_level)
		name = name_up_to(f, bytes_sub(internal, 0, bytes_rfind(internal, '.')));
	if (name != NULL && is_below(n, internal, *name, is_one_level))
		return true;
	if (bytes_search(internal, BYTES_LIT(".INBOX.")) == internal.n)
		return false;
	names_inbox(n, n->user, &inbox);
	is_in = has_name(f, buffer_bytes(&inbox)) && is_below(n, internal, buffer_bytes(&inbox), is_one_level);
	buffer_fini(&inbox);
	return is_in;
}

/* Sort the internal names, and drop those that add nothing. */
static void sort_names(struct mailbox_filter *f, const struct names *n)
{
	const size_t count = f->name_count;

	order_sort(f->names, count, sizeof(*f->names), compare_names);
	f->name_count = 0;
	for (size_t i = 0; i < count; i++) {
		if (f->kind == FILTER_SUBTREE ? !is_in_trees(f, n, f->names[i]) : !has_name(f, f->names[i]))
			f->names[f->name_count++] = f->names[i];
	}
}

void mailbox_filter_resolve(struct mailbox_filter *f, const struct names *n, struct arena *a)
{
	struct buffer internal = { 0 };
	size_t count = 0;

	for (size_t i = 0; i < f->name_count; i++) {
		buffer_clear(&internal);
		if (names_to_internal(n, f->names[i], &internal, NULL))
			f->names[count++] = arena_copy(a, buffer_bytes(&internal));
	}
	buffer_fini(&internal);
	f->name_count = count;
	sort_names(f, n);
}

/* Filter number I of an ESEARCH or NOTIFY; NULL for a group without events. */
static const struct mailbox_filter *filter_at(const struct imap_command *c, size_t i)
{
	if (c->verb != IMAP_NOTIFY)
		return &c->filters[i];
	return c->groups[i].events != 0 ? &c->groups[i].filter : NULL;
}

void mailbox_filter_unite(const struct imap_command *c, const struct names *n, struct arena *a,
                          struct mailbox_filters *united_r)
{
	const size_t count = c->verb == IMAP_NOTIFY ? c->group_count : c->filter_count;
	struct mailbox_filter *of_kind[FILTER_KINDS] = { 0 };
	size_t name_counts[FILTER_KINDS] = { 0 };
	const struct mailbox_filter *f;

	united_r->count = 0;
	for (size_t i = 0; i < count; i++) {
		if ((f = filter_at(c, i)) != NULL)
			name_counts[f->kind] += f->name_count;
	}
	for (size_t i = 0; i < count; i++) {
		struct mailbox_filter *to;

		if ((f = filter_at(c, i)) == NULL)
			continue;
		if ((to = of_kind[f->kind]) == NULL) {
			to = of_kind[f->kind] = &united_r->at[united_r->count++];
			*to = (struct mailbox_filter){ f->kind, arena_array(a, name_counts[f->kind], sizeof(*f->names)),
				                       0 };
		}
		for (size_t k = 0; k < f->name_count; k++)
			to->names[to->name_count++] = f->names[k];
	}
	for (size_t i = 0; i < united_r->count; i++)
		sort_names(&united_r->at[i], n);
}

bool mailbox_filter_names(const struct mailbox_filter *f, struct bytes internal)
{
	return f->kind == FILTER_MAILBOXES && has_name(f, internal);
}

bool mailbox_filter_has(const struct mailbox_filter *f, const struct names *n, struct bytes internal)
{
	switch (f->kind) {
	case FILTER_SELECTED:
	case FILTER_SELECTED_DELAYED:
	case FILTER_SUBSCRIBED:
		return false;
	case FILTER_INBOXES:
	case FILTER_PERSONAL:
		return names_is_owner(n, internal, n->user);
	case FILTER_MAILBOXES:
		return mailbox_filter_names(f, internal);
	case FILTER_SUBTREE:
	case FILTER_SUBTREE_ONE:
		return is_in_trees(f, n, internal);
	}
	return false;
}

void mailbox_filter_each_prefix(const struct mailbox_filter *f, const struct names *n,
                                void (*fn)(void *arg, struct bytes prefix), void *arg)
{
	struct buffer inbox = { 0 };

	if (f->kind == FILTER_INBOXES || f->kind == FILTER_PERSONAL) {
		names_inbox(n, n->user, &inbox);
		fn(arg, buffer_bytes(&inbox));
		buffer_fini(&inbox);
	}
	for (size_t i = 0, last = 0; i < f->name_count; i++) {
		if (i > 0 && f->kind != FILTER_MAILBOXES && bytes_starts(f->names[i], f->names[last]))
			continue;
		last = i;
		fn(arg, f->names[i]);
	}
}
