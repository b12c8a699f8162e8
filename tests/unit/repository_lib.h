/* repository_lib.h - a partition with mail, a repository in a directory, and a clock that the test moves. The program
 * wraps clock_wall_s() and object_store_send(). */
#ifndef ROOST_UNIT_REPOSITORY_LIB_H
#define ROOST_UNIT_REPOSITORY_LIB_H

#include "pack_lib.h"

#include "backup_lib.h"
#include "log.h"
#include "repository_private.h"

#define HOUR 3600
#define DAY (24 * HOUR)
#define MAX_POINTS 16

static struct config *config;
static struct repository repo;
static struct partition_options member;
static struct store *live;
static struct daemon_locks live_locks;
static const char *states[MAX_POINTS]; /* dumps, by serial */
static int64_t now_s;
static int keep_s = 3 * DAY;
static struct fault failure;
static bool uses_maps = true;

static struct {
	enum object_method method;
	const char *prefix; /* NULL: no request fails */
} failing;

enum object_result __real_object_store_send(struct object_store *s, struct object_request *r);
enum object_result __wrap_object_store_send(struct object_store *s, struct object_request *r);
enum object_result __wrap_object_store_send(struct object_store *s, struct object_request *r)
{
	if (failing.prefix == NULL || r->method != failing.method ||
	    !bytes_starts(bytes_of(r->name), bytes_of(failing.prefix)))
		return __real_object_store_send(s, r);
	(void)fault_set(&r->why, FAULT_TRANSIENT, "the bucket is down");
	return r->result = OBJECT_FAILED;
}

static inline void fail_requests(enum object_method method, const char *prefix)
{
	failing.method = method;
	failing.prefix = prefix;
}

int64_t __wrap_clock_wall_s(void);
int64_t __wrap_clock_wall_s(void)
{
	return now_s;
}

static inline struct partition_options partition(const char *name)
{
	struct partition_options all = { 1, { "default" }, { options(name) } };

	all.at[0].dir = arena_str(&repo.arena, bytes_of(all.at[0].dir));
	return all;
}

static inline void add_mail(void)
{
	static unsigned number;

	deliver_number(live, 0, 1, ++number);
}

static inline int set_up(void **state)
{
	char text[512];

	log_set_level(LOG_ERROR);
	assert_int_equal(make_base(state), 0);
	now_s = 1800000000;
	failing.prefix = NULL;
	(void)snprintf(text, sizeof(text), "%064d\n", 1);
	assert_true(file_replace(options("key").dir, bytes_of(text), 0600, &failure));
	(void)snprintf(text, sizeof(text), "backup_url: %s/backups\narchive_key_file: %s/key\nbackup_keep_s: %d\n",
	               base, base, keep_s);
	config = config_parse(bytes_of(text), "test", &failure);
	assert_true(repository_open_known(&repo, config, "site", "", &failure));
	repo.may_delete = true;
	member = partition("live");
	live = open_with_boxes("live", STORE_LEVEL_PACKS);
	add_mail();
	pack_everything(live);
	live_locks = lock_as_daemon("live");
	return 0;
}

static inline int tear_down(void **state)
{
	unlock_as_daemon(&live_locks);
	store_close(&live);
	repository_close(&repo);
	config_free(&config);
	return drop_base(state);
}

/* Time passes, and mail arrives. */
static inline struct repository_run *run_after(int64_t seconds)
{
	struct repository_run *r = arena_array(&repo.arena, 1, sizeof(*r));

	now_s += seconds;
	add_mail();
	*r = (struct repository_run){ .repository = &repo, .partitions = &member, .server = "a", .cutoff = UINT64_MAX };
	r->uses_maps = uses_maps;
	return r;
}

static inline void commit(struct repository_run *r)
{
	char *text = dump(live);

	assert_true(repository_commit(r, &failure));
	states[r->point.serial] = arena_str(&repo.arena, bytes_of(text));
	free(text);
}

static inline struct repository_run *back_up(struct repository_run *r)
{
	assert_true(repository_upload(r, &failure));
	commit(r);
	return r;
}

static inline struct backup_points points(void)
{
	struct backup_points all;

	assert_true(repository_points(&repo, "a", &all, &failure));
	return all;
}

static inline bool restore(struct backup_point *p, const char *name)
{
	const struct restore_request request = { .server = "a", .is_exact = true, .out = stdout };
	const struct partition_options to = partition(name);

	assert_true(store_remove_tree(to.at[0].dir, 5, &failure));
	return repository_load(&repo, p, &failure) && repository_restore(&repo, p, &to, NULL, &request, &failure);
}

/* EXPECTED has a character for each point: + if it is complete and restores its state, and - if neither is true. */
static inline void check_points(const char *expected)
{
	const struct backup_points all = points();

	assert_int_equal(all.count, strlen(expected));
	for (size_t i = 0; i < all.count; i++) {
		assert_int_equal(all.at[i].is_incomplete, expected[i] == '-');
		assert_int_equal(restore(&all.at[i], "copy"), expected[i] == '+');
		if (expected[i] == '+') {
			struct store *s = must_open("copy");
			char *text = dump(s);

			assert_string_equal(text, states[all.at[i].serial]);
			assert_true(must_be_intact(s) > 0);
			free(text);
			store_close(&s);
		}
	}
}

static inline const char *path_of(const char *object)
{
	return arena_printf(&repo.arena, "%s/backups/%s", base, object);
}

static inline const json_t *files_of(const struct repository_run *r)
{
	return json_object_get(json_array_get(json_object_get(r->point.record, "partitions"), 0), "files");
}

static inline const char *first_chunk_of(const json_t *file)
{
	return json_get_text(json_array_get(json_object_get(file, "chunks"), 0), "name");
}

/* The path of a chunk of R's last file with PART in its name. */
static inline const char *chunk_of(const struct repository_run *r, const char *part)
{
	const json_t *found = NULL;

	for (size_t i = 0; i < json_array_size(files_of(r)); i++) {
		if (strstr(json_get_text(json_array_get(files_of(r), i), "name"), part) != NULL)
			found = json_array_get(files_of(r), i);
	}
	assert_non_null(found);
	return path_of(first_chunk_of(found));
}

/* The path of a chunk with packed mail of R. */
static inline const char *mail_chunk_of(const struct repository_run *r)
{
	for (size_t i = 0; i < json_array_size(files_of(r)); i++) {
		if (point_number(json_array_get(files_of(r), i), "number") != 0)
			return path_of(first_chunk_of(json_array_get(files_of(r), i)));
	}
	return chunk_of(r, PACK_SUFFIX);
}

/* Returns the serial of the oldest point that is left. */
static inline uint64_t prune(struct repository_run *r)
{
	assert_true(repository_prune(r, &failure));
	return points().at[0].serial;
}

#endif
