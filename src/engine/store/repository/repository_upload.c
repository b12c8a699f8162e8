/* repository_upload.c - copies all partitions, takes a cut, and adds what they lack of it. The checkpoint and the
 * segments pass through a scratch directory one at a time, and packs are uploaded as they are read. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_packs.h"
#include "backup_writer.h"
#include "clock.h"
#include "file.h"
#include "index.h"
#include "pack_file.h"
#include "pack_map.h"
#include "partition_files.h"
#include "repository_private.h"
#include "store_archived.h"
#include "store_copy.h"
#include "store_core.h"
#include "store_damage.h"
#include "thread.h"

#define UPLOAD_TRIES 5
#define UPLOAD_PAUSE_US 200000
/* Beyond these, a new full backup is made, so that restores stay fast and deleted mail can be pruned. */
#define MAX_INCREMENTS 200
#define MAX_INCREMENT_BYTES (4ull << 30)

struct partition_upload {
	struct repository_run *run;
	struct backup_writer w;
	json_t *part;  /* the partition's record */
	json_t *files; /* that are being added */

	struct map reusable;   /* the packs that are stored as complete files, by their id */
	json_t *chunks;        /* of the pack that is being read */
	struct buffer pending; /* the rest of it */
	struct fault damage;   /* the last one in a pack */
};

static json_t *add_point_file(struct partition_upload *u, const char *name, json_t *chunks)
{
	json_t *file = json_pack("{s:s, s:o}", "name", name, "chunks", chunks);

	(void)json_array_append_new(u->files, file);
	return file;
}

static bool upload_written_file(void *arg, const char *path, struct fault *why)
{
	struct partition_upload *u = arg;
	json_t *chunks = json_array();
	const bool ok = chunks_add_file(u->run, chunks, path, why);

	(void)add_point_file(u, strrchr(path, '/') + 1, chunks);
	(void)unlink(path);
	return ok;
}

/* A damaged copy gets no id, so that it is not reused. */
static void end_uploaded_pack(struct partition_upload *u, const struct pack_piece *piece)
{
	json_t *stored = json_object_get(map_get_u64(&u->reusable, piece->id), "chunks");
	char *name = pack_path(PACKS_DIR, piece->number);
	json_t *file = add_point_file(u, name, json_copy(stored != NULL ? stored : u->chunks));

	if (u->w.damage.first.kind == FAULT_NONE)
		point_set_number(file, "pack", piece->id);
	else
		u->damage = u->w.damage.first;
	u->w.damage.first.kind = FAULT_NONE;
	(void)json_array_clear(u->chunks);
	free(name);
}

static bool upload_pack_piece(void *arg, const struct pack_piece *piece, struct bytes data, struct fault *why)
{
	struct partition_upload *u = arg;
	size_t ready;

	buffer_add(&u->pending, data);
	ready = u->pending.n - (piece->size != 0 ? 0 : u->pending.n % REPOSITORY_CHUNK);
	if (!chunks_add(u->run, u->chunks, bytes_sub(buffer_bytes(&u->pending), 0, ready), why)) {
		why->kind = FAULT_OPERATOR; /* a newer snapshot would not help */
		return false;
	}
	buffer_drop_front(&u->pending, ready);
	if (piece->size != 0)
		end_uploaded_pack(u, piece);
	return true;
}

static struct pack_source *open_new_packs(struct partition_upload *u, struct fault *why)
{
	struct buffer ids = { 0 };
	struct pack_source *packs;
	json_t *file;
	size_t i;

	json_array_foreach (json_object_get(u->part, "files"), i, file) {
		if (point_number(file, "pack") == 0)
			continue;
		(void)map_put_u64(&u->reusable, point_number(file, "pack"), file);
		buffer_add_u64le(&ids, point_number(file, "pack"));
	}
	if ((packs = pack_source_open(u->w.s, buffer_bytes(&ids), why)) != NULL)
		pack_source_accept_damage(packs, NULL, &u->w.damage);
	buffer_fini(&ids);
	return packs;
}

/* 0: the journal no longer has the entry. */
static uint64_t hash_of_entry(struct store *s, lsn_t lsn)
{
	struct bytes head, body;

	return journal_find(&s->journal, lsn, &head, &body, NULL) ? entry_hash(head) : 0;
}

static void set_last_entry(struct partition_upload *u, lsn_t lsn)
{
	point_set_number(u->part, "last", lsn);
	point_set_number(u->part, "last_hash", hash_of_entry(u->w.s, lsn));
}

static bool upload_packs(struct partition_upload *u, struct pack_source *packs, struct number_set *bodies, lsn_t last,
                         struct fault *why)
{
	struct map_upload maps;

	if (!u->run->uses_maps)
		return backup_packs_read(packs, bodies, last, upload_pack_piece, u, why);
	maps = (struct map_upload){ .run = u->run,
		                    .earlier = json_object_get(u->part, "files"),
		                    .whole = &u->reusable,
		                    .files = u->files,
		                    .packed_bytes = store_packed_bytes(u->w.s),
		                    .damage = &u->w.damage };
	return backup_packs_read_with(packs, bodies, last, map_upload_packs, &maps, why);
}

static bool upload_full_backup(struct partition_upload *u, struct fault *why)
{
	const lsn_t lsn = store_applied_lsn(u->w.s);
	struct pack_source *packs = open_new_packs(u, why);
	struct number_set bodies = { 0 };
	bool ok = packs != NULL && backup_writer_begin(&u->w, &bodies, why);

	if (ok && !(ok = upload_packs(u, packs, &bodies, lsn, why)))
		u->w.is_stale = why->kind == FAULT_TRANSIENT;
	pack_source_close(&packs);
	number_set_fini(&bodies);
	if (!ok || !backup_writer_settle_damage(&u->w, why))
		return false;
	if (u->w.damage.first.kind != FAULT_NONE)
		u->damage = u->w.damage.first;
	if (u->damage.kind != FAULT_NONE) {
		store_name_damaged(u->w.s, &u->w.damage.bodies, &u->damage);
		u->run->damage = u->damage;
	}
	(void)json_object_set(u->part, "files", u->files);
	point_set_number(u->part, "damaged", u->damage.kind != FAULT_NONE);
	point_set_number(u->part, "base", lsn);
	point_set_number(u->part, "increments", 0);
	point_set_number(u->part, "added", 0);
	set_last_entry(u, lsn);
	return true;
}

static bool upload_increment(struct partition_upload *u, lsn_t goal, struct fault *why)
{
	const lsn_t last = point_number(u->part, "last");

	if (goal <= last)
		return true;
	if (!backup_writer_extend(&u->w, last + 1, goal, why))
		return false;
	(void)json_array_extend(json_object_get(u->part, "files"), u->files);
	point_set_number(u->part, "increments", point_number(u->part, "increments") + 1);
	point_set_number(u->part, "added", point_number(u->part, "added") + u->w.bytes);
	set_last_entry(u, goal);
	return true;
}

/* Whether the journal continues what is stored. After a restore, it may have other entries with the same LSNs. */
static bool can_extend(const struct partition_upload *u)
{
	const lsn_t last = point_number(u->part, "last");
	const uint64_t hash = point_number(u->part, "last_hash");

	return hash != 0 && last <= store_applied_lsn(u->w.s) && journal_first_whole(&u->w.s->journal) <= last + 1 &&
	       hash_of_entry(u->w.s, last) == hash;
}

/* Bring PART up to the entry GOAL, or beyond it by a full backup. With a GOAL of 0, only make that if it is needed. */
static bool upload_partition(struct repository_run *run, const struct store_options *o, json_t *part, lsn_t goal,
                             struct fault *why)
{
	for (unsigned tries = 1;; tries++) {
		struct partition_upload u = { .run = run, .part = part, .files = json_array(), .chunks = json_array() };
		bool ok;

		u.w = (struct backup_writer){ .base = must_strdup(run->scratch),
			                      .accepts_damage = true,
			                      .on_file = upload_written_file,
			                      .arg = &u };
		ok = backup_writer_open(&u.w, o, why) &&
		     (tries == 1 && can_extend(&u) ? upload_increment(&u, goal, why) : upload_full_backup(&u, why));
		if (ok && run->archive == NULL && store_archive_totals(u.w.s).mail_bytes > 0)
			(void)fault_set(&run->damage, FAULT_OPERATOR,
			                "some of the mail is archived, but archive_url is not set");
		backup_writer_close(&u.w);
		map_fini(&u.reusable);
		buffer_fini(&u.pending);
		json_decref(u.files);
		json_decref(u.chunks);
		if (ok || !u.w.is_stale || tries == UPLOAD_TRIES)
			return ok;
		thread_sleep_us(UPLOAD_PAUSE_US);
	}
}

/* The predecessor's record of the partition NAME, without the files that are no longer stored. */
static json_t *inherit_partition(const struct repository_run *run, const json_t *parent, const char *name)
{
	json_t *part = NULL, *each, *files;
	size_t i;

	json_array_foreach (json_object_get(parent, "partitions"), i, each) {
		if (strcmp(json_get_text(each, "name"), name) == 0)
			part = each;
	}
	part = part != NULL ? json_deep_copy(part) : json_pack("{s:s}", "name", name);
	files = json_object_get(part, "files");
	for (i = json_array_size(files); i-- > 0;) {
		if (chunks_are_stored(run, json_object_get(json_array_get(files, i), "chunks")))
			continue;
		(void)json_array_remove(files, i);
		point_set_number(part, "damaged", 1);
	}
	if (point_number(part, "damaged") != 0 || point_number(part, "increments") >= MAX_INCREMENTS ||
	    point_number(part, "added") >= MAX_INCREMENT_BYTES)
		point_set_number(part, "last_hash", 0);
	return part;
}

static bool upload_to_cut(struct repository_run *run, json_t *parts, struct backup_cut *cut_r, struct fault *why)
{
	for (unsigned tries = 0; tries < UPLOAD_TRIES; tries++) {
		bool fits = true;

		if (!backup_cut_take(run->partitions, cut_r, why))
			return false;
		run->point.time = (uint64_t)clock_wall_s();
		for (size_t i = 0; i < cut_r->count; i++) {
			json_t *part = json_array_get(parts, i);

			if (point_number(part, "last") != cut_r->at[i].lsn &&
			    !upload_partition(run, &run->partitions->at[i], part, cut_r->at[i].lsn, why))
				return false;
			point_set_number(part, "digest", cut_r->at[i].digest);
			fits = fits && point_number(part, "last") == cut_r->at[i].lsn;
		}
		if (fits)
			return true;
	}
	return fault_set(why, FAULT_OPERATOR,
	                 "the journal is compacted faster than it is uploaded; raise journal_keep");
}

static bool upload_all_partitions(struct repository_run *run, const json_t *parent, struct fault *why)
{
	json_t *parts = json_object_get(run->point.record, "partitions");
	struct backup_cut cut;

	if (!backup_cut_await_applied(run->partitions, why))
		return false;
	for (size_t i = 0; i < run->partitions->count; i++) {
		json_t *part = inherit_partition(run, parent, run->partitions->names[i]);

		if (json_array_append_new(parts, part) != 0)
			return fault_set(why, FAULT_OPERATOR, "the name of a partition is not valid UTF-8");
		if (!upload_partition(run, &run->partitions->at[i], part, 0, why))
			return false;
	}
	return upload_to_cut(run, parts, &cut, why) &&
	       (run->archive == NULL ||
	        (run->point.has_archive ? repository_copy_archive : repository_list_needs)(run, &cut, why));
}

/* A predecessor that is damaged is not built upon, and neither is one with another key, so that keys can be retired. */
static bool find_predecessor(struct repository_run *run, const json_t **usable_r, struct fault *why)
{
	struct repository *r = run->repository;
	struct backup_points all;

	if (!repository_points(r, run->server, &all, why) || !repository_hold_archive(run, &all, why))
		return false;
	run->parent = all.count > 0 ? &all.at[all.count - 1] : NULL;
	run->point.serial = run->parent != NULL ? run->parent->serial + 1 : 1;
	/* The points between may arrive later, and pruning them would take the chunks of an older predecessor. */
	if (run->point.serial <= run->last_serial) {
		run->point.serial = run->last_serial + 1;
		run->is_full = true;
	}
	if (run->is_full)
		return true;
	if (run->parent != NULL && !repository_load(r, run->parent, why) && why->kind == FAULT_TRANSIENT)
		return false;
	if (run->parent != NULL && strcmp(json_get_text(run->parent->record, "key"), repository_key(r)) == 0)
		*usable_r = run->parent->record;
	if (!repository_list(r, arena_printf(&r->arena, "data/%s/", run->server), &run->stored, why))
		return false;
	if (run->parent != NULL)
		repository_verify(run, &all);
	return true;
}

bool repository_upload(struct repository_run *run, struct fault *why)
{
	struct repository *r = run->repository;
	const json_t *parent = NULL;
	bool ok;

	run->scratch = arena_printf(&r->arena, "%s/upload", run->partitions->at[0].dir);
	run->point.server = run->server;
	run->point.has_archive = run->archive != NULL && config_switch(r->config, "backup_copies_archive");
	run->point.record = repository_keep(r, json_pack("{s:s, s:s, s:[]}", "site", r->site, "key", repository_key(r),
	                                                 "partitions"));
	ok = find_predecessor(run, &parent, why) && store_remove_tree(run->scratch, 1, why) &&
	     file_make_dirs(run->scratch, 0700, why) && upload_all_partitions(run, parent, why);
	ok = chunks_flush(run, ok ? why : NULL) && ok;
	(void)store_remove_tree(run->scratch, 1, NULL);
	return ok;
}
