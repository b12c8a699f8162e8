/* copy_takeover.c - takes over the copies of a host that is gone.
 *
 * 1. The messages are fetched, verified and synced in a directory that Postfix does not read.
 * 2. The master gives each copy to the first host that claims it.
 * 3. The messages that this host has got move into its queue, and the others are removed.
 *
 * After a crash or a lost answer, the keeper repeats the last step with the server's list. A damaged copy is not
 * claimed, because its owner may still return with the original. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "copy_service.h"
#include "file.h"
#include "log.h"
#include "words.h"

#define MAX_CLAIMED_MESSAGES 500
#define MAX_CLAIMED_BYTES (64u << 20)
#define MAX_ANNOUNCED_TEXT 500
#define LATE_CLAIM_MS 900000 /* longer than TCP resends the data of a closed connection */

struct takeover {
	struct copy_service *service;
	const char *of;
	struct bytes frontend; /* of that queue */
	bool is_restored;      /* its mail may have been sent since the backup */
	struct arena arena;

	/* The messages that have arrived, and are not claimed yet. */
	struct buffer ids;
	struct map announcements; /* a text by id */
	uint64_t bytes;
};

static struct takeover begin_takeover(struct copy_service *s, const char *of)
{
	return (struct takeover){ .service = s, .of = of, .frontend = copy_frontend_of(of) };
}

static void end_takeover(struct takeover *t)
{
	buffer_fini(&t->ids);
	map_fini(&t->announcements);
	arena_fini(&t->arena);
}

static void log_takeover(const struct takeover *t, size_t count)
{
	(void)fflush(stdout);
	if (count > 0)
		log_event(LOG_INFO, "queue.copies.taken_over", LOG_BYTES("frontend", t->frontend),
		          LOG_U64("count", count));
}

static const char *name_of_damaged(struct arena *a, const char *of, const char *id)
{
	return arena_printf(a, "%s/%s", of, id);
}

static const char *announced_text(struct arena *a, struct bytes value)
{
	char *text = arena_str(a, bytes_sub(value, 0, MAX_ANNOUNCED_TEXT));

	for (char *p = text; *p != '\0'; p++)
		*p = (uint8_t)*p < ' ' ? '?' : *p;
	return text;
}

/* The lines for `roost trace` (postfix_log.h), because the former host's record may be lost. */
static char *announcement_of(struct takeover *t, const char *id, struct bytes file)
{
	struct postfix_envelope e;

	(void)postfix_file_read(file, &t->arena, &e);
	return arena_printf(&t->arena, "%s: taken over from %.*s, user=%s\n%s: message-id=%s\n", id,
	                    BYTES_FMT(t->frontend), announced_text(&t->arena, e.user), id,
	                    announced_text(&t->arena, postfix_file_message_id(file)));
}

static bool has_room_for(const struct postfix_queue *q, uint64_t size, struct fault *why)
{
	return file_space(".").available >= q->needed_space + size ||
	       fault_set(why, FAULT_LIMIT, "the disk of the queue is too full");
}

static bool receive_copy(struct takeover *t, const char *id, struct fault *why)
{
	struct buffer file = { 0 };
	struct copy_mark mark;
	const enum fetch_result result = copy_fetch(t->service, &t->service->call, t->of, id, &file, &mark, why);
	const bool ok = result == FETCH_DONE ? has_room_for(&t->service->queue, file.n, why) &&
	                                               copy_spool_write_arriving(id, mark.is_held || t->is_restored,
	                                                                         buffer_bytes(&file), why)
	                                     : result != FETCH_FAILED;

	if (ok && result == FETCH_DONE) {
		buffer_addf(&t->ids, "%s ", id);
		(void)map_put(&t->announcements, bytes_of(id), announcement_of(t, id, buffer_bytes(&file)));
		t->bytes += file.n;
	} else if (result == FETCH_DAMAGED) {
		log_event(LOG_ERROR, "queue.copy.damaged", LOG_BYTES("frontend", t->frontend), LOG_STR("queue", id));
		(void)map_put(&t->service->damaged, bytes_of(name_of_damaged(&t->arena, t->of, id)), t->service);
	}
	buffer_fini(&file);
	return ok;
}

/* The keeper learns the marks of these copies when it next compares the lists. */
static bool claim_received_copies(struct takeover *t, struct fault *why)
{
	struct copy_service *s = t->service;
	struct map own = { 0 };
	bool ok;

	if (t->ids.n == 0)
		return true;
	s->next_comparison_ms = 0;
	if (!copy_spool_sync(why))
		return false;
	if (!copy_call(s, &s->call, COPIES_CLAIM_CALL, json_pack("{s:s}", "of", t->of), buffer_bytes(&t->ids), NULL,
	               why)) {
		s->may_lack_files = true;
		s->late_claim_end_ms = clock_mono_ms() + LATE_CLAIM_MS;
		return false;
	}
	for (struct bytes rest = buffer_bytes(&s->call.reply), id; words_next(&rest, &id);) {
		const char *announcement = map_take(&t->announcements, id);

		if (announcement == NULL)
			continue;
		(void)map_put(&own, id, t);
		(void)fputs(announcement, stdout);
		(void)pthread_mutex_lock(&s->lock);
		copy_entry_of(s, id)->may_be_stored = true;
		(void)pthread_mutex_unlock(&s->lock);
	}
	log_takeover(t, own.n);
	copy_history_count(s, t->frontend, own.n);
	ok = copy_spool_settle_arrivals(&own, why);
	map_fini(&own);
	map_fini(&t->announcements);
	buffer_clear(&t->ids);
	t->bytes = 0;
	return ok;
}

static bool has_queue_entry(struct copy_service *s, const char *id)
{
	bool has_entry;

	(void)pthread_mutex_lock(&s->lock);
	has_entry = map_get(&s->entries, bytes_of(id)) != NULL;
	(void)pthread_mutex_unlock(&s->lock);
	return has_entry;
}

/* Hosts begin at different places of the list, so that they rarely fetch the same copies. */
static bool take_over_queue(struct takeover *t, uint64_t end_ms, bool *has_more, struct fault *why)
{
	struct copy_service *s = t->service;
	struct copy_list list, incomplete = { 0 };
	bool ok = copy_list_read(s, t->of, false, &t->arena, &list, why);
	const uint64_t first = map_hash(bytes_of(s->owner)) / 2;

	incomplete.at = arena_array(&t->arena, list.count, sizeof(*list.at));
	for (size_t i = 0; ok && i < list.count && !*has_more; i++) {
		const struct listed_copy *copy = &list.at[(first + i) % list.count];

		if (copy->mark.size == 0)
			incomplete.at[incomplete.count++] = *copy;
		else if (map_get(&s->damaged, bytes_of(name_of_damaged(&t->arena, t->of, copy->id))) == NULL &&
		         !has_queue_entry(s, copy->id))
			ok = receive_copy(t, copy->id, why);
		if (ok && (t->announcements.n == MAX_CLAIMED_MESSAGES || t->bytes >= MAX_CLAIMED_BYTES))
			ok = claim_received_copies(t, why);
		*has_more = clock_mono_ms() >= end_ms;
	}
	return claim_received_copies(t, ok ? why : NULL) && ok && copy_list_drop(s, t->of, incomplete, why);
}

/* A host whose frontend is connected still runs, although its service for copies may be stopped. */
static bool find_whether_host_runs(const struct copy_service *s, struct bytes frontend, bool *runs_r, struct fault *why)
{
	const struct cluster_node *node;
	struct cluster cluster;

	if (!cluster_read(s->config, &cluster, why))
		return false;
	node = cluster_node(&cluster, BYTES_NONE, frontend);
	*runs_r = node != NULL && node->is_up;
	cluster_fini(&cluster);
	return true;
}

static bool is_damaged_copy_of_gone(const struct copy_service *s, struct bytes name)
{
	for (size_t i = 0; i < json_array_size(s->gone); i++) {
		if (bytes_equal(bytes_sub(name, 0, bytes_find(name, '/')),
		                json_get_bytes(json_array_get(s->gone, i), "owner")))
			return true;
	}
	return false;
}

bool copy_take_over(struct copy_service *s, uint64_t end_ms, bool *has_more, struct fault *why)
{
	bool ok = true;

	MAP_EACH (damaged, &s->damaged) {
		if (!is_damaged_copy_of_gone(s, damaged.key))
			(void)map_take(&s->damaged, damaged.key);
	}
	/* A host in maintenance would not send the mail. */
	if (json_array_size(s->gone) == 0 || !copy_spool_wake_postfix())
		return true;
	for (size_t i = 0; ok && i < json_array_size(s->gone) && !*has_more; i++) {
		const json_t *gone = json_array_get(s->gone, i);
		struct takeover t = begin_takeover(s, json_get_text(gone, "owner"));
		bool runs = false;

		t.is_restored = json_get_flag(gone, "restored");
		ok = (json_get_flag(gone, "certain") || find_whether_host_runs(s, t.frontend, &runs, why)) &&
		     (runs || take_over_queue(&t, end_ms, has_more, why));
		if (!ok)
			(void)fault_context(why, "the mail of %.*s cannot be taken over", BYTES_FMT(t.frontend));
		end_takeover(&t);
	}
	return ok;
}

bool copy_recover(struct copy_service *s, struct copy_list own, struct fault *why)
{
	struct takeover t = begin_takeover(s, s->owner);
	bool ok = true;

	t.is_restored = s->has_restored_copies;
	for (size_t i = 0; ok && i < own.count; i++) {
		if (has_queue_entry(s, own.at[i].id))
			copy_spool_add_known(own.at[i].id);
		else if (own.at[i].mark.size > 0)
			ok = receive_copy(&t, own.at[i].id, why);
	}
	if (ok && t.announcements.n > 0 && (ok = copy_spool_sync(why))) {
		MAP_EACH (it, &t.announcements)
			(void)fputs(it.value, stdout);
		log_takeover(&t, t.announcements.n);
	}
	end_takeover(&t);
	return ok || fault_context(why, "mail that this queue has lost cannot be recovered");
}

bool copy_drop_damaged(struct copy_service *s, struct fault *why)
{
	struct arena a = { 0 };
	bool ok = true;

	MAP_EACH (damaged, &s->damaged) {
		struct bytes id = damaged.key;
		const char *of = arena_str(&a, bytes_cut(&id, '/'));
		struct listed_copy copy = { .id = arena_str(&a, id) };

		if (!(ok = copy_list_drop(s, of, (struct copy_list){ &copy, 1 }, why)))
			break;
		log_event(LOG_WARNING, "queue.copy.given_up", LOG_STR("queue", copy.id));
		(void)map_take(&s->damaged, damaged.key);
	}
	arena_fini(&a);
	return ok;
}
