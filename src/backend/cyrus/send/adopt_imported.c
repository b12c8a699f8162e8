/* adopt_imported.c - one mailbox after the other, in the order of names. */
#include "adopt_imported.h"

#include <stdlib.h>

#include "alloc.h"
#include "import.h"
#include "task.h"

struct adopting {
	struct backend *backend;
	struct bytes root, name; /* NAME: the last that was marked; in ARENA */
	adopt_imported_fn *done;
	void *arg;
	struct arena arena;
	enum store_result result;
};

static bool has_import_note(struct store_view *v, mailbox_id_t id, const char *name)
{
	const struct attribute of = { .user = BYTES_LIT(IMPORT_USER), .name = bytes_of(name) };
	struct bytes value;

	return store_view_attribute(v, id, &of, &value, NULL) == STORE_OK;
}

/* Sets NAME. NO_MAILBOX: there is no more. */
static enum store_result find_unadopted(struct adopting *a, mailbox_id_t *id_r)
{
	struct store_view *v = backend_view(a->backend, NULL);
	enum store_result result = STORE_NO_MAILBOX;
	struct view_names it;
	struct bytes name;

	if (v == NULL)
		return STORE_FAILED;
	store_view_names_from(v, a->root, a->name, &it);
	while (result != STORE_OK && view_names_next(&it, &name, id_r)) {
		if (names_is_in_tree(name, a->root) && has_import_note(v, *id_r, IMPORT_LAST_UID) &&
		    !has_import_note(v, *id_r, IMPORT_ADOPTED)) {
			a->name = arena_copy(&a->arena, name);
			result = STORE_OK;
		}
	}
	view_names_end(&it);
	store_view_close(&v);
	return it.result == STORE_OK ? result : STORE_FAILED;
}

static void adopt_imported_tree(struct task *t, void *arg)
{
	const struct attribute_change mark = { .user = BYTES_LIT(IMPORT_USER),
		                               .name = BYTES_LIT(IMPORT_ADOPTED),
		                               .value = BYTES_LIT("yes"),
		                               .is_set = true };
	struct intent in = { .op = INTENT_ATTRIBUTE,
		             .needs_in_sync = true,
		             .attribute.changes = { .at = &mark, .count = 1 } };
	struct adopting *a = arg;
	mailbox_id_t id = 0;

	t->is_of_move = true;
	while ((a->result = find_unadopted(a, &id)) == STORE_OK) {
		in.attribute.name = a->name;
		a->result = task_commit(t, partition_of(id), in).result;
		if (a->result != STORE_OK && a->result != STORE_NO_MAILBOX)
			return;
	}
}

static void end_adopting(void *arg)
{
	struct adopting *a = arg;

	a->done(a->arg, a->result == STORE_NO_MAILBOX ? STORE_OK : a->result);
	arena_fini(&a->arena);
	free(a);
}

void adopt_imported(struct backend *b, struct bytes root, adopt_imported_fn *done, void *arg)
{
	struct adopting *a = must_alloc(sizeof(*a));

	*a = (struct adopting){ .backend = b, .root = root, .name = root, .done = done, .arg = arg };
	task_start(b, "adopt-imported", backend_tenure(b), adopt_imported_tree, end_adopting, a);
}
