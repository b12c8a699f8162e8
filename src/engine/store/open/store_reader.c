/* store_reader.c - opens a partition for reading only, for tools that run beside its daemon. */
#include "store_reader.h"

#include <stdlib.h>

#include "alloc.h"
#include "entry.h"
#include "index.h"
#include "index_file.h"
#include "restore_marker.h"
#include "store_core.h"
#include "store_index.h"
#include "store_level.h"

static bool read_meta(struct store *s, struct kv_txn *t, struct fault *why)
{
	uint64_t applied = 0, format = 0;

	(void)index_meta(t, "applied", &applied);
	(void)index_meta(t, "format", &format);
	atomic_store(&s->applied, applied);
	if (format != INDEX_FORMAT)
		return fault_set(why, FAULT_OPERATOR,
		                 "%s/index: was written by another version; start the member, or run \"roost rebuild\"",
		                 s->dir);
	return store_level_read(s, t, why);
}

struct store *store_open_reader(const struct store_options *o, struct kv_txn **t_r, struct fault *why)
{
	struct store *s = must_calloc(1, sizeof(*s));
	char *journal = must_printf("%s/journal", o->dir);
	struct kv_txn *t = NULL;

	store_init(s, o->dir);
	if (restore_marker_check(o->dir, why) && store_open_kv(s, o, true, why) && (t = kv_read(s->kv, why)) != NULL &&
	    journal_open(&s->journal, journal, 1 << 20, true, entry_check, why) &&
	    store_open_packs(s, journal, o->map_size, true, why) && read_meta(s, t, why)) {
		free(journal);
		if (t_r != NULL)
			*t_r = t;
		else
			kv_end(&t);
		return s;
	}
	kv_end(&t);
	free(journal);
	store_close_reader(s);
	return NULL;
}

void store_close_reader(struct store *s)
{
	if (s == NULL)
		return;
	store_fini(s);
	free(s);
}
