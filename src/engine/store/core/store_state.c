/* store_state.c - the life of struct store, its readers, and access to its members. */
#include "store_state.h"

#include <stdlib.h>

#include "alloc.h"
#include "store_core.h"
#include "store_room.h"
#include "store_term.h"

#define CATALOG_MAP_MIN (16u << 20)

void store_init(struct store *s, const char *dir)
{
	s->dir = must_strdup(dir);
	s->salvage_dir = must_printf("%s/salvage", dir);
	(void)pthread_mutex_init(&s->readers.lock, NULL);
	(void)pthread_mutex_init(&s->suspects.lock, NULL);
}

/* The catalog has a few dozen bytes for each message, and so needs less than the index. */
bool store_open_packs(struct store *s, const char *dir, uint64_t map_size, bool is_reader, struct fault *why)
{
	const uint64_t size = (map_size == 0 ? MAP_DEFAULT : map_size) / 2 + CATALOG_MAP_MIN;

	s->packs = packs_open(dir, (size_t)size, is_reader, why);
	return s->packs != NULL;
}

void store_note_changes(struct store *s, const struct store_changes *changes)
{
	for (size_t i = 0; i < changes->n && store_format_level(s) >= STORE_LEVEL_PACKS; i++) {
		if ((changes->of[i].what & STORE_CHANGE_MESSAGES) != 0)
			(void)map_put_u64(&s->changed, changes->of[i].mailbox, s);
	}
}

void store_close_files(struct store *s)
{
	packs_close(&s->packs);
	map_fini(&s->changed);
	buffer_fini(&s->tidy.stripping.bodies);
	s->tidy = (struct store_tidying){ 0 };
	kv_close(&s->kv);
	if (s->journal.dir != NULL)
		journal_close(&s->journal);
	s->journal = (struct journal){ 0 };
	store_forget_terms(s);
}

void store_fini(struct store *s)
{
	store_close_files(s);
	(void)pthread_mutex_destroy(&s->readers.lock);
	(void)pthread_mutex_destroy(&s->suspects.lock);
	number_set_fini(&s->suspects.entries);
	free(s->digest.mailbox);
	free(s->salvage_dir);
	free(s->dir);
}

bool store_enter_reader(struct store *s, struct journal_pin *pin, struct fault *why)
{
	bool may;

	(void)pthread_mutex_lock(&s->readers.lock);
	may = !s->readers.is_barred;
	s->readers.views += may;
	(void)pthread_mutex_unlock(&s->readers.lock);
	if (may)
		journal_pin(&s->journal, pin);
	return may || fault_set(why, FAULT_TRANSIENT, "%s: a copy is being put in its place", s->dir);
}

void store_leave_reader(struct store *s, struct journal_pin *pin)
{
	journal_unpin(&s->journal, pin);
	(void)pthread_mutex_lock(&s->readers.lock);
	s->readers.views--;
	(void)pthread_mutex_unlock(&s->readers.lock);
}

bool store_bar_readers(struct store *s)
{
	bool may;

	(void)pthread_mutex_lock(&s->readers.lock);
	may = s->readers.views == 0;
	s->readers.is_barred = may;
	(void)pthread_mutex_unlock(&s->readers.lock);
	return may;
}

void store_admit_readers(struct store *s)
{
	(void)pthread_mutex_lock(&s->readers.lock);
	s->readers.is_barred = false;
	(void)pthread_mutex_unlock(&s->readers.lock);
}

const char *store_dir(const struct store *s)
{
	return s->dir;
}

lsn_t store_last_lsn(const struct store *s)
{
	return s->journal.last;
}

lsn_t store_durable_lsn(const struct store *s)
{
	return s->journal.durable;
}

lsn_t store_applied_lsn(const struct store *s)
{
	return atomic_load(&s->applied);
}

bool store_is_failed(const struct store *s)
{
	return s->is_failed;
}

void store_failure(const struct store *s, struct fault *why)
{
	*why = s->failure;
}

const struct store_epoch *store_epochs(const struct store *s, size_t *count_r)
{
	*count_r = s->journal.epoch_count;
	return s->journal.epochs;
}

epoch_t store_epoch_at(const struct store *s, lsn_t lsn)
{
	return journal_epoch_at(&s->journal, lsn);
}

void store_fail(struct store *s, const struct fault *why)
{
	if (s->is_failed)
		return;
	s->is_failed = true;
	s->failure = *why;
}

bool store_is_full(const struct store *s)
{
	return s->is_full;
}
