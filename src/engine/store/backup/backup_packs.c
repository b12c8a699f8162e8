/* backup_packs.c - copies, lists and checks the packs of a full backup. */
#include "backup_packs.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "cursor.h"
#include "file.h"
#include "pack_check.h"
#include "pack_file.h"

#define PACK_LIST_MAX (64u << 20)
#define BACKUP_PIECE (1u << 20)

static char *base_pack_path(const char *base, uint64_t pack)
{
	char *dir = must_printf("%s/" PACKS_DIR, base), *path = pack_path(dir, pack);

	free(dir);
	return path;
}

struct expected_bodies {
	struct number_set *bodies;
	bool *is_copied; /* for each of them */
	size_t copied;
	lsn_t newest;
};

static void note_copied_body(void *arg, lsn_t body)
{
	struct expected_bodies *e = arg;
	const size_t i = number_set_rank(e->bodies, body);

	e->newest = body > e->newest ? body : e->newest;
	if (i == e->bodies->count || e->bodies->at[i] != body || e->is_copied[i])
		return;
	e->is_copied[i] = true;
	e->copied++;
}

bool backup_packs_read_with(struct pack_source *src, struct number_set *bodies, lsn_t last, backup_reader_fn *read,
                            void *arg, struct fault *why)
{
	struct expected_bodies e = { .bodies = bodies, .is_copied = must_calloc(bodies->count + 1, sizeof(bool)) };
	bool ok;

	pack_source_watch(src, note_copied_body, &e);
	ok = read(src, arg, why);
	pack_source_watch(src, NULL, NULL);
	free(e.is_copied);
	if (ok && e.copied < bodies->count)
		return fault_set(why, FAULT_TRANSIENT, "%zu messages are in no pack and not in the journal",
		                 bodies->count - e.copied);
	return ok && (e.newest <= last ||
	              fault_set(why, FAULT_TRANSIENT, "the member has not applied all entries that its packs have"));
}

struct piece_receiver {
	backup_piece_fn *fn;
	void *arg;
};

static bool read_complete_packs(struct pack_source *src, void *arg, struct fault *why)
{
	const struct piece_receiver *to = arg;
	struct buffer data = { 0 };
	struct pack_piece piece;
	bool ok;

	while ((ok = pack_source_next(src, BACKUP_PIECE, &piece, &data, why)) && piece.number != 0 &&
	       (ok = to->fn(to->arg, &piece, buffer_bytes(&data), why)))
		buffer_clear(&data);
	buffer_fini(&data);
	return ok;
}

bool backup_packs_read(struct pack_source *src, struct number_set *bodies, lsn_t last, backup_piece_fn *fn, void *arg,
                       struct fault *why)
{
	return backup_packs_read_with(src, bodies, last, read_complete_packs, &(struct piece_receiver){ fn, arg }, why);
}

static bool decode_pack_list(struct bytes file, struct number_set *listed)
{
	const struct bytes numbers = bytes_sub(file, 0, file.n < 8 ? 0 : file.n - 8);
	struct cursor c = cursor_of(numbers), end = cursor_of(bytes_from(file, numbers.n));
	uint64_t number;

	if (!cursor_u64le(&end, &number) || number != entry_hash(numbers))
		return false;
	while (cursor_u64le(&c, &number))
		number_set_add(listed, number);
	return true;
}

static bool read_pack_list(const char *base, struct number_set *listed, struct fault *why)
{
	char *path = must_printf("%s/packs.list", base);
	struct buffer file = { 0 };
	int error = 0;
	const bool ok = file_read_all(path, PACK_LIST_MAX, &file, &error, why)
	                        ? decode_pack_list(buffer_bytes(&file), listed) ||
	                                  fault_set(why, FAULT_OPERATOR, "%s is damaged", path)
	                        : error == ENOENT && !file_exists_in(base, PACKS_DIR);

	buffer_fini(&file);
	free(path);
	return ok;
}

static void list_present_packs(const char *base, struct number_set *packs)
{
	char *dir = must_printf("%s/" PACKS_DIR, base);

	pack_list_files(dir, packs);
	free(dir);
}

bool backup_packs_write_list(const char *base, struct fault *why)
{
	char *path = must_printf("%s/packs.list", base);
	struct number_set packs = { 0 };
	struct buffer list = { 0 };
	bool ok;

	list_present_packs(base, &packs);
	for (size_t i = 0; i < packs.count; i++)
		buffer_add_u64le(&list, packs.at[i]);
	buffer_add_u64le(&list, entry_hash(buffer_bytes(&list)));
	ok = packs.count == 0 || file_replace(path, buffer_bytes(&list), 0600, why);
	number_set_fini(&packs);
	buffer_fini(&list);
	free(path);
	return ok;
}

struct staged_packs {
	struct pack_target *target;
	uint64_t bytes;
};

static bool stage_piece(void *arg, const struct pack_piece *piece, struct bytes data, struct fault *why)
{
	struct staged_packs *staged = arg;

	staged->bytes += data.n;
	return pack_target_add(staged->target, piece, data, why);
}

bool backup_packs_write(struct pack_source *src, const char *base, struct number_set *bodies, lsn_t last,
                        uint64_t *bytes, struct fault *why)
{
	char *staging = must_printf("%s/packs.part", base);
	struct staged_packs staged = { .target = pack_target_open(staging, why) };
	const bool ok = staged.target != NULL && backup_packs_read(src, bodies, last, stage_piece, &staged, why) &&
	                pack_target_finish(staged.target, base, why) && backup_packs_write_list(base, why);

	*bytes += staged.bytes;
	pack_target_close(&staged.target);
	free(staging);
	return ok;
}

bool backup_packs_check_files(const char *base, struct fault *why)
{
	struct number_set listed = { 0 }, packs = { 0 };
	bool ok = read_pack_list(base, &listed, why);

	list_present_packs(base, &packs);
	for (size_t i = 0; ok && i < listed.count; i++) {
		char *path = base_pack_path(base, listed.at[i]);

		ok = number_set_has(&packs, listed.at[i]) || fault_set(why, FAULT_OPERATOR, "%s is missing", path);
		free(path);
	}
	number_set_fini(&listed);
	number_set_fini(&packs);
	return ok;
}

struct pack_restore {
	char *from, *to; /* directories */
	FILE *warnings;
};

static bool tolerate_damage(const struct pack_restore *r, const char *lost, struct fault *why)
{
	if (r->warnings == NULL)
		return fault_context(why, "the backup is damaged (--force restores the rest)");
	(void)fprintf(r->warnings, "warning: %s; %s are lost\n", why->what, lost);
	return true;
}

/* A damaged block keeps its checksum, so it is never taken for mail. */
static bool restore_extent(const struct pack_restore *r, struct extent *e, struct pack_writer *w, struct fault *why)
{
	struct buffer stored = { 0 };
	const bool ok = (pack_read_checked(r->from, e, &stored, why) || tolerate_damage(r, "some messages", why)) &&
	                (stored.n == 0 || pack_writer_add(w, e, buffer_bytes(&stored), why));

	buffer_fini(&stored);
	return ok;
}

static bool restore_extents(const struct pack_restore *r, struct opened_pack *p, uint64_t pack, struct fault *why)
{
	struct pack_writer w = { 0 };
	bool ok = file_make_dirs(r->to, 0700, why) && pack_writer_open(&w, r->to, pack, NULL, why);

	for (size_t i = 0; ok && i < p->count; i++)
		ok = restore_extent(r, &p->extents[i], &w, why);
	ok = ok && (w.size == 0 || pack_writer_finish(&w, why));
	pack_writer_close(&w);
	return ok;
}

bool backup_packs_restore(const char *base, const char *journal, FILE *warnings, bool consumes, struct fault *why)
{
	const struct pack_restore r = { must_printf("%s/" PACKS_DIR, base), must_printf("%s/" PACKS_DIR, journal),
		                        warnings };
	struct number_set packs = { 0 };
	bool ok = true;

	pack_list_files(r.from, &packs);
	for (size_t i = 0; ok && i < packs.count; i++) {
		char *path = pack_path(r.from, packs.at[i]);
		struct opened_pack p;

		ok = opened_pack_open(&p, path, packs.at[i], why) ? restore_extents(&r, &p, packs.at[i], why)
		                                                  : tolerate_damage(&r, "its messages", why);
		if (consumes)
			(void)unlink(path);
		opened_pack_close(&p);
		free(path);
	}
	number_set_fini(&packs);
	free(r.from);
	free(r.to);
	return ok;
}

static void add_packed_bodies(const struct opened_pack *p, struct number_set *bodies)
{
	for (const struct extent *e = p->extents; e < p->extents + p->count; e++) {
		for (size_t i = 0; e->stream == PACK_MESSAGES && i < e->item_count; i++)
			number_set_add(bodies, e->items[i].key);
	}
}

void backup_packs_list_bodies(const char *base, struct number_set *bodies)
{
	struct number_set packs = { 0 };

	list_present_packs(base, &packs);
	for (size_t i = 0; i < packs.count; i++) {
		char *path = base_pack_path(base, packs.at[i]);
		struct opened_pack p;

		if (opened_pack_open(&p, path, packs.at[i], NULL))
			add_packed_bodies(&p, bodies);
		opened_pack_close(&p);
		free(path);
	}
	number_set_fini(&packs);
}

uint64_t backup_packs_verify(const char *base, struct number_set *bodies, FILE *out)
{
	struct number_set packs = { 0 };
	uint64_t problems = 0;

	list_present_packs(base, &packs);
	for (size_t i = 0; i < packs.count; i++) {
		char *path = base_pack_path(base, packs.at[i]);
		struct opened_pack p;
		struct fault why;

		if (!opened_pack_open(&p, path, packs.at[i], &why) || !opened_pack_check(&p, false, &why)) {
			(void)fprintf(out, "%s\n", why.what);
			problems++;
		}
		add_packed_bodies(&p, bodies);
		opened_pack_close(&p);
		free(path);
	}
	number_set_fini(&packs);
	return problems;
}

static bool link_packs(const char *base, const struct number_set *packs, const char *journal, struct fault *why)
{
	bool ok = true;

	for (size_t i = 0; ok && i < packs->count; i++) {
		char *from = base_pack_path(base, packs->at[i]), *to = base_pack_path(journal, packs->at[i]);

		ok = symlink(from, to) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be created", to);
		free(from);
		free(to);
	}
	return ok;
}

bool backup_packs_link(const char *base, const char *journal, struct fault *why)
{
	char *absolute = realpath(base, NULL), *dir = must_printf("%s/" PACKS_DIR, journal);
	struct number_set packs = { 0 };
	bool ok = absolute != NULL || fault_errno(why, FAULT_OPERATOR, errno, "%s", base);

	list_present_packs(base, &packs);
	ok = ok && (packs.count == 0 || (file_make_dirs(dir, 0700, why) && link_packs(absolute, &packs, journal, why)));
	number_set_fini(&packs);
	free(absolute);
	free(dir);
	return ok;
}
