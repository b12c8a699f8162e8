/* dir_etcd_survey.c - each endpoint is asked for the heartbeats of the mupdate servers (dir_etcd_lease.c). That read is
 * linearizable, so only a member of the majority answers it. */
#include "dir_etcd_survey.h"

#include <semaphore.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "dir_etcd_member.h"
#include "dir_etcd_private.h"
#include "dir_etcd_scan.h"
#include "json.h"
#include "thread.h"
#include "words.h"

#define SURVEY_MS 2000
#define QUOTA_INTERVAL_MS 60000

struct etcd_surveyor {
	const struct config *config;
	pthread_t thread;
	sem_t stop;
	pthread_mutex_t lock; /* guards LAST */
	struct etcd_survey last;
};

static void note_heartbeat(void *arg, struct bytes key, struct bytes value)
{
	struct etcd_survey *s = arg;
	struct bytes count, url, state;

	(void)key;
	(void)words_next(&value, &count);
	(void)words_next(&value, &url);
	(void)words_next(&value, &state);
	for (struct surveyed_host *h = s->hosts; h < s->hosts + s->count; h++) {
		if (bytes_equal(h->url, url) && h->mupdate != MUPDATE_RUNS)
			h->mupdate = bytes_equal_str(state, DIR_ETCD_WAITING) ? MUPDATE_AWAITS_CONVERSION
			                                                      : MUPDATE_RUNS;
	}
}

/* The quota changes only when etcd is restarted. */
static void update_quota(struct etcd *client, struct surveyed_host *h)
{
	if (!h->is_up) {
		h->quota_ms = 0;
	} else if (h->status.quota != 0) {
		h->quota = h->status.quota;
	} else if (h->quota_ms == 0 || clock_mono_ms() >= h->quota_ms + QUOTA_INTERVAL_MS) {
		h->quota = etcd_quota(client);
		h->quota_ms = clock_mono_ms();
	}
}

/* CLIENTS has one for each endpoint, or NULL where it has yet to be opened. S is the previous survey, or zero. */
static void survey_with(const struct config *c, struct etcd **clients, bool reads_heartbeats, struct etcd_survey *s)
{
	struct buffer from = { 0 }, to = { 0 };

	s->count = 0;
	while (s->count < ETCD_ENDPOINTS_MAX && config_word(c, "etcd_endpoints", s->count, &s->hosts[s->count].url))
		s->hosts[s->count++].mupdate = MUPDATE_ABSENT;
	buffer_addf(&from, "%s" DIR_ETCD_HEARTBEATS, config_string(c, "etcd_prefix"));
	dir_prefix_end(buffer_bytes(&from), &to);
	for (size_t i = 0; i < s->count; i++) {
		struct surveyed_host *h = &s->hosts[i];
		int64_t revision = 0;
		bool more;

		if (clients[i] == NULL)
			clients[i] = dir_etcd_client_at(c, h->url, &h->why);
		h->is_up = clients[i] != NULL &&
		           (!reads_heartbeats || etcd_range(clients[i], buffer_bytes(&from), buffer_bytes(&to), 0,
		                                            &revision, note_heartbeat, s, &more, &h->why) == ETCD_OK) &&
		           etcd_status(clients[i], &h->status, &h->why) == ETCD_OK;
		update_quota(clients[i], h);
	}
	buffer_fini(&from);
	buffer_fini(&to);
}

static void close_survey_clients(struct etcd **clients)
{
	for (size_t i = 0; i < ETCD_ENDPOINTS_MAX; i++)
		etcd_close(&clients[i]);
}

void dir_etcd_survey(const struct config *c, struct etcd_survey *survey_r)
{
	struct etcd *clients[ETCD_ENDPOINTS_MAX] = { 0 };

	*survey_r = (struct etcd_survey){ 0 };
	survey_with(c, clients, true, survey_r);
	close_survey_clients(clients);
}

static void *keep_surveying(void *arg)
{
	struct etcd_surveyor *s = arg;
	struct etcd *clients[ETCD_ENDPOINTS_MAX] = { 0 };
	struct etcd_survey survey = { 0 };
	struct timespec until;

	do {
		survey_with(s->config, clients, config_is_set(s->config, "etcd_member"), &survey);
		(void)pthread_mutex_lock(&s->lock);
		s->last = survey;
		(void)pthread_mutex_unlock(&s->lock);
		until = clock_deadline(SURVEY_MS);
	} while (sem_clockwait(&s->stop, CLOCK_MONOTONIC, &until) != 0);
	close_survey_clients(clients);
	return NULL;
}

static void free_surveyor(struct etcd_surveyor **s)
{
	(void)sem_destroy(&(*s)->stop);
	(void)pthread_mutex_destroy(&(*s)->lock);
	free(*s);
	*s = NULL;
}

struct etcd_surveyor *dir_etcd_surveyor_start(const struct config *c, struct fault *why)
{
	struct etcd_surveyor *s = must_calloc(1, sizeof(*s));

	s->config = c;
	(void)sem_init(&s->stop, 0, 0);
	(void)pthread_mutex_init(&s->lock, NULL);
	if (!thread_start(&s->thread, "etcd-survey", keep_surveying, s, why))
		free_surveyor(&s);
	return s;
}

void dir_etcd_surveyor_stop(struct etcd_surveyor **s)
{
	if (*s == NULL)
		return;
	(void)sem_post(&(*s)->stop);
	(void)pthread_join((*s)->thread, NULL);
	free_surveyor(s);
}

void dir_etcd_surveyor_json(struct etcd_surveyor *s, struct buffer *to)
{
	const bool is_own = config_is_set(s->config, "etcd_member");

	if (is_own)
		json_key_u64(to, "etcd_quota", DIR_ETCD_QUOTA);
	json_key(to, is_own ? "etcd_members" : "etcd_endpoints");
	buffer_add_u8(to, '[');
	(void)pthread_mutex_lock(&s->lock);
	for (const struct surveyed_host *h = s->last.hosts; h < s->last.hosts + s->last.count; h++) {
		json_sep(to);
		buffer_add_u8(to, '{');
		json_key_string(to, "url", h->url);
		json_key_bool(to, "up", h->is_up);
		if (h->is_up) {
			json_key_u64(to, "bytes", h->status.bytes);
			json_key_u64(to, "quota", h->quota);
			json_key_string(to, "alarms", bytes_of(h->status.alarms));
		} else {
			json_key_string(to, "problem", bytes_of(h->why.what));
		}
		if (is_own)
			json_key_bool(to, "mupdate_up", h->mupdate != MUPDATE_ABSENT);
		buffer_add_u8(to, '}');
	}
	(void)pthread_mutex_unlock(&s->lock);
	buffer_add_u8(to, ']');
}
