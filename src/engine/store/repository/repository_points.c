/* repository_points.c - lists, commits and chooses points. Their order never depends on a clock.
 *
 * A point never changes. Damage that is found later is recorded by a *mark* beside it, whose name has the serials of
 * the affected points. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "repository_private.h"
#include "utc.h"

#define POINT_WITH_ARCHIVE ".archive"
#define POINT_INCOMPLETE "incomplete-"
#define POINT_UNDATED "undated-"
#define DAMAGE_MARK "damaged"
#define MAX_REWINDS 1000

const char *damage_mark_suffix(struct repository *r, const char *object)
{
	return arena_printf(&r->arena, "-%016" PRIx64, entry_hash(bytes_of(object)));
}

const char *repository_mark_damage(struct repository_run *run, const char *object, uint64_t first, uint64_t last,
                                   struct fault *why)
{
	struct repository *r = run->repository;
	const char *name = arena_printf(&r->arena, POINTS_FOLDER "%s/" DAMAGE_MARK "-%" PRIu64 "-%" PRIu64 "%s",
	                                run->server, first, last, damage_mark_suffix(r, object));

	return r->may_delete && repository_write(r, name, bytes_of(object), why) ? name : NULL;
}

static void apply_damage_mark(struct backup_points *all, const struct damage_mark *mark)
{
	for (size_t i = 0; i < all->count; i++) {
		struct backup_point *p = &all->at[i];

		if (p->serial >= mark->first && p->serial <= mark->last && strcmp(p->server, mark->server) == 0)
			p->is_incomplete = true;
	}
}

static uint64_t distance_from_store(const struct backup_point *p)
{
	return (uint64_t)llabs((int64_t)p->time - (int64_t)p->stored);
}

/* Make the times of the COUNT points of a server rise with their serials. Where two contradict each other, the store's
 * clock decides which is wrong, and replaces it. That clock is not used otherwise, because a copy changes its times. */
static void correct_point_times(struct backup_point *at, size_t count)
{
	uint64_t trusted = distance_from_store(&at[0]); /* of the last point that has kept its time */

	for (size_t i = 1; i < count; i++) {
		struct backup_point *p = &at[i];

		if (p->time < p[-1].time && distance_from_store(p) > trusted)
			p->time = p->stored > p[-1].time ? p->stored : p[-1].time + 1;
		else if (!p->is_undated)
			trusted = distance_from_store(p);
		for (; p > at && p[-1].time > p->time; p--)
			p[-1].time = p[-1].stored < p->time ? p[-1].stored : p->time;
	}
}

static void read_point_name(struct repository *r, const struct object_info *o, struct backup_points *all)
{
	struct bytes rest = bytes_from(bytes_of(o->name), strlen(POINTS_FOLDER));
	const char *server = arena_str(&r->arena, bytes_cut(&rest, '/'));
	const struct bytes first = bytes_cut(&rest, '-');
	struct damage_mark mark = { .name = o->name, .server = server };
	struct backup_point p = { .name = o->name,
		                  .server = server,
		                  .size = o->size,
		                  .stored = o->modified > 0 ? (uint64_t)o->modified : 0,
		                  .has_archive = bytes_ends(rest, BYTES_LIT(POINT_WITH_ARCHIVE)) };

	if (bytes_equal_str(first, DAMAGE_MARK) && bytes_to_u64(bytes_cut(&rest, '-'), INT64_MAX, &mark.first) &&
	    bytes_to_u64(bytes_cut(&rest, '-'), INT64_MAX, &mark.last))
		all->marks[all->mark_count++] = mark;
	if (!bytes_to_u64(first, INT64_MAX, &p.serial) || !bytes_to_u64(bytes_cut(&rest, '-'), INT64_MAX, &p.time))
		return;
	p.is_incomplete = bytes_starts(rest, BYTES_LIT(POINT_INCOMPLETE));
	p.is_undated = bytes_starts(bytes_from(rest, p.is_incomplete ? strlen(POINT_INCOMPLETE) : 0),
	                            BYTES_LIT(POINT_UNDATED));
	if (p.is_undated && p.stored > p.time)
		p.time = p.stored;
	all->at[all->count++] = p;
}

bool repository_points(struct repository *r, const char *server, struct backup_points *all_r, struct fault *why)
{
	struct repository_listing l;

	if (server != NULL)
		server = repository_name(server, &r->arena);
	if (!repository_list(r, server != NULL ? arena_printf(&r->arena, POINTS_FOLDER "%s/", server) : POINTS_FOLDER,
	                     &l, why))
		return false;
	*all_r = (struct backup_points){ .at = arena_array(&r->arena, l.count + 1, sizeof(*all_r->at)),
		                         .marks = arena_array(&r->arena, l.count + 1, sizeof(*all_r->marks)) };
	for (size_t i = 0; i < l.count; i++)
		read_point_name(r, &l.at[i], all_r);
	for (size_t i = 0; i < all_r->mark_count; i++)
		apply_damage_mark(all_r, &all_r->marks[i]);
	for (size_t first = 0, end = 1; end <= all_r->count; end++) {
		if (end < all_r->count && strcmp(all_r->at[end].server, all_r->at[first].server) == 0)
			continue;
		correct_point_times(all_r->at + first, end - first);
		first = end;
	}
	return true;
}

bool repository_load(struct repository *r, struct backup_point *p, struct fault *why)
{
	if (p->record == NULL)
		p->record = repository_keep(r, repository_read_json(r, p->name, why));
	return p->record != NULL;
}

uint64_t repository_point_size(const struct backup_point *p)
{
	struct map chunks = { 0 };
	uint64_t size = 0;

	point_note_chunks(p->record, &chunks);
	MAP_EACH (entry, &chunks)
		size += point_number(entry.value, "size");
	map_fini(&chunks);
	return size;
}

/* Whether the server has no point with the serial LIMIT or above. */
static bool check_not_overtaken(struct repository_run *run, uint64_t limit, struct fault *why)
{
	const struct backup_points *all = &run->points;

	return repository_points(run->repository, run->server, &run->points, why) &&
	       (all->count == 0 || all->at[all->count - 1].serial < limit ||
	        fault_set(why, FAULT_CLIENT, "another run has backed up %s in the meantime", run->server));
}

struct presence_check {
	struct repository *r;
	bool is_present;
	struct fault why;
};

static void run_presence_check(void *arg)
{
	struct presence_check *c = arg;

	c->is_present = repository_check_present(c->r, &c->why);
}

static bool finish_presence_check(void *arg, struct fault *why)
{
	const struct presence_check *c = arg;

	*why = c->why;
	return c->is_present;
}

/* The two requests are concurrent. If both fail, the lost label is the better explanation. */
static bool check_may_commit(struct repository_run *run, struct fault *why)
{
	struct presence_check check = { .r = run->repository };
	struct transfer_queue queue = { 0 };
	const bool ok = transfer_queue_add(&queue,
	                                   (struct transfer){ run_presence_check, finish_presence_check, &check, 0 },
	                                   why) &&
	                check_not_overtaken(run, run->point.serial, why);

	return transfer_queue_wait(&queue, why) && ok;
}

/* If the process is frozen between the first check and the write, later runs may prune what the point refers to. */
bool repository_commit(struct repository_run *run, struct fault *why)
{
	struct repository *r = run->repository;
	struct backup_point *p = &run->point;
	struct fault ignored;

	p->is_incomplete = run->damage.kind != FAULT_NONE;
	p->name = arena_printf(&r->arena, POINTS_FOLDER "%s/%0*" PRIu64 "-%" PRIu64 "-%s%s%016" PRIx64 "%s",
	                       run->server, POINT_SERIAL_DIGITS, p->serial, p->time,
	                       p->is_incomplete ? POINT_INCOMPLETE : "", p->is_undated ? POINT_UNDATED : "",
	                       map_hash(bytes_of(run->server)), p->has_archive ? POINT_WITH_ARCHIVE : "");
	if (!check_may_commit(run, why) || !repository_write_json(r, p->name, p->record, why))
		return false;
	if (check_not_overtaken(run, p->serial + 1, why))
		return true;
	/* The point may also be the predecessor of the later ones, so it stays unless pruning has passed its own. */
	if (why->kind == FAULT_CLIENT && run->parent != NULL &&
	    object_store_send(r->objects, &(struct object_request){ .method = OBJECT_HEAD,
	                                                            .name = run->parent->name }) == OBJECT_MISSING)
		(void)repository_delete(r, p->name, &ignored);
	return false;
}

const struct backup_point *repository_point_of(const struct backup_points *chosen, const char *server,
                                               struct fault *why)
{
	for (size_t i = 0; i < chosen->count; i++) {
		if (strcasecmp(chosen->at[i].server, server) == 0)
			return &chosen->at[i];
	}
	(void)fault_set(why, FAULT_CLIENT,
	                "server %s has no such backup; `roost backup --list` shows the available ones", server);
	return NULL;
}

/* The server to which, according to P, a user has moved who is not in that server's chosen point; NULL: none. */
static const char *server_behind(const struct backup_point *p, const struct backup_points *chosen)
{
	const json_t *arrivals = json_object_get(p->record, "arrivals");

	for (size_t i = 0; i < chosen->count; i++) {
		if (point_number(arrivals, chosen->at[i].server) > point_number(chosen->at[i].record, "settled"))
			return chosen->at[i].server;
	}
	return NULL;
}

static bool step_back(const struct backup_points *all, struct backup_point *p)
{
	for (size_t i = 1; i < all->count; i++) {
		if (all->at[i].name == p->name && strcmp(all->at[i - 1].server, p->server) == 0) {
			*p = all->at[i - 1];
			return true;
		}
	}
	return false;
}

/* Replace points by earlier ones until they fit together. CHOSEN is unchanged if they never do. */
static bool rewind_points(struct repository *r, const struct backup_points *all, struct backup_points *chosen,
                          struct fault *why)
{
	struct backup_points tried = { .at = arena_array(&r->arena, chosen->count, sizeof(*tried.at)),
		                       .count = chosen->count };

	memcpy(tried.at, chosen->at, chosen->count * sizeof(*tried.at));
	for (size_t i = 0, steps = 0; i < tried.count;) {
		if (server_behind(&tried.at[i], &tried) == NULL) {
			i++;
			continue;
		}
		if (++steps > MAX_REWINDS || !step_back(all, &tried.at[i]))
			return true;
		if (!repository_load(r, &tried.at[i], why))
			return false;
		i = 0;
	}
	*chosen = tried;
	return true;
}

static void explain_choice(const struct backup_points *newest, const struct backup_points *chosen, FILE *notes)
{
	for (size_t i = 0; i < chosen->count; i++) {
		const char *behind = server_behind(&chosen->at[i], chosen);
		char time[UTC_TEXT];

		utc_text((int64_t)newest->at[i].time, UTC_READABLE, time);
		if (behind != NULL)
			(void)fprintf(
				notes,
				"warning: the backup of %s is from after a move that the backup of %s lacks; check `roost user missing` and `roost quarantine list` after a restore\n",
				chosen->at[i].server, behind);
		else if (chosen->at[i].name != newest->at[i].name)
			(void)fprintf(
				notes,
				"warning: the backup of %s at %s is skipped, because a user who has moved would be missing; --force uses it\n",
				chosen->at[i].server, time);
	}
}

static void warn_of_incomplete_points(const struct backup_points *chosen)
{
	char time[UTC_TEXT];

	for (size_t i = 0; i < chosen->count; i++) {
		utc_text((int64_t)chosen->at[i].time, UTC_READABLE, time);
		if (chosen->at[i].is_incomplete)
			(void)fprintf(
				stderr,
				"warning: the backup of %s at %s may lack mail; `roost backup --list` shows complete ones, which you can choose with --until\n",
				chosen->at[i].server, time);
	}
}

bool repository_choose(struct repository *r, const char *server, uint64_t until, bool rewinds, FILE *notes,
                       struct backup_points *chosen_r, struct fault *why)
{
	struct backup_points all, newest = { 0 };

	if (!repository_points(r, server, &all, why))
		return false;
	newest.at = arena_array(&r->arena, all.count + 1, sizeof(*newest.at));
	for (size_t i = 0; i < all.count; i++) {
		if (until != 0 && all.at[i].time > until)
			continue;
		newest.count += newest.count == 0 || strcmp(newest.at[newest.count - 1].server, all.at[i].server) != 0;
		newest.at[newest.count - 1] = all.at[i];
	}
	if (newest.count == 0)
		return fault_set(why, FAULT_CLIENT, "%s contains no backup%s%s%s", r->url, server != NULL ? " of " : "",
		                 server != NULL ? server : "",
		                 all.count > 0 ? " that is so old; `roost backup --list` shows the available times"
		                               : "");
	for (size_t i = 0; i < newest.count; i++) {
		if (!repository_load(r, &newest.at[i], why))
			return false;
	}
	*chosen_r = newest;
	if (rewinds && !rewind_points(r, &all, chosen_r, why))
		return false;
	if (notes != NULL)
		explain_choice(&newest, chosen_r, notes);
	warn_of_incomplete_points(chosen_r);
	return true;
}
