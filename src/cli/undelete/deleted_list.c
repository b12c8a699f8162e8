/* deleted_list.c - by LIST, which released servers also answer. */
#include "deleted_list.h"

#include <stdio.h>
#include <stdlib.h>

#include "arena_grow.h"
#include "user_name.h"

struct deleted_query {
	struct deleted_list *list;
	struct bytes root;
	const char *server;
};

/* "* STATUS name (MESSAGES 3 SIZE 1234)" */
static void read_deleted_status(void *arg, const struct imap_value *word)
{
	const struct deleted_query *q = arg;
	struct deleted_list *l = q->list;
	struct arena *a = &l->masters.arena;
	const struct imap_value *items = imap_value_after(word, 2);
	struct deleted_mailbox k = { .server = q->server, .owner = "", .external = imap_value_text(word->next) };
	struct buffer internal = { 0 };

	if (imap_value_is(word, "STATUS") && names_to_internal(&l->names, k.external, &internal, NULL)) {
		k.messages = imap_value_number(imap_value_get(items, "MESSAGES"), UINT64_MAX);
		k.size = imap_value_number(imap_value_get(items, "SIZE"), UINT64_MAX);
		k.external = arena_copy(a, k.external);
		k.internal = arena_copy(a, buffer_bytes(&internal));
		if (names_is_deleted(k.internal, &k.name, &k.time) && !names_is_stale(k.internal, NULL) &&
		    names_is_in_tree(k.name, q->root)) {
			l->at = arena_grow(a, l->at, l->count, &l->cap, sizeof(*l->at));
			l->at[l->count++] = k;
		}
	}
	buffer_fini(&internal);
}

/* Lists all below "DELETED" that begins like the root without its domain. */
static bool list_deleted_at(struct deleted_query *q, struct fault *why)
{
	struct names *names = &q->list->names;
	struct imap_client *master = masters_client(&q->list->masters, bytes_of(q->server), why);
	struct buffer pattern = { 0 };
	struct bytes name = q->root;
	bool ok;

	if (master == NULL || !imap_client_separator(master, &names->sep, why))
		return false;
	names->unix_sep = names->sep == '/';
	names->virt = user_names_have_domains(names->config) || bytes_find(name, '!') < name.n;
	if (bytes_find(name, '!') < name.n)
		name = bytes_from(name, bytes_find(name, '!') + 1);
	buffer_addf(&pattern, "DELETED%c", names->sep);
	names_to_external(names, name, &pattern);
	if (names->virt)
		pattern.n = bytes_rfind(buffer_bytes(&pattern), '@');
	/* After "DELETED" a leading '*' is shown as its substitute, which also changes the encoding of what follows. */
	pattern.n = bytes_find(buffer_bytes(&pattern), '*');
	buffer_add_u8(&pattern, '*');
	ok = imap_admin_ask(master, "LIST \"\" ? RETURN (STATUS (MESSAGES SIZE))",
	                    (struct bytes[]){ buffer_bytes(&pattern) }, read_deleted_status, q, why);
	buffer_fini(&pattern);
	return ok;
}

/* An interrupted move can leave two copies of a mailbox, and the complete one has more messages. */
static int compare_deleted(const void *a, const void *b)
{
	const struct deleted_mailbox *x = a, *y = b;
	const int order = bytes_compare(x->name, y->name);

	if (order != 0 || x->time != y->time)
		return order != 0 ? order : x->time > y->time ? 1 : -1;
	return (x->messages > y->messages) - (x->messages < y->messages);
}

bool deleted_list_read(struct deleted_list *l, const struct config *config, struct bytes root, struct fault *why)
{
	*l = (struct deleted_list){ .names = names_of(config, BYTES_NONE, true) };
	if (bytes_find(root, '!') < root.n)
		l->names.default_domain = NULL;
	if (!masters_open(&l->masters, config, why))
		return false;
	for (size_t i = 0; i < l->masters.cluster.server_count; i++) {
		struct deleted_query q = { l, root, l->masters.cluster.servers[i].name };

		if (!list_deleted_at(&q, why)) {
			(void)fprintf(stderr, "roost undelete: %s\n", why->what);
			l->is_incomplete = true;
		}
	}
	if (l->count > 0)
		qsort(l->at, l->count, sizeof(*l->at), compare_deleted);
	return true;
}

struct bytes deleted_list_external(struct deleted_list *l, struct bytes internal)
{
	struct buffer external = { 0 };

	l->names.virt = user_names_have_domains(l->names.config) || bytes_find(internal, '!') < internal.n;
	names_to_external(&l->names, internal, &external);
	return arena_adopt(&l->masters.arena, &external);
}
