/* copy_control.c - serves the control socket (docs/internals/formats.md "Copies of the mail queue"). A request of one
 * word gets lines of the service's status, and an order is in force until its connection ends. */
#include <stdlib.h>
#include <unistd.h>

#include "clock.h"
#include "copy_service.h"
#include "json.h"

#define TROUBLE_GRACE_MS 15000 /* a shorter one, such as a failover, is not reported */
#define PROGRESS_PAUSE_MS 1000

static const struct copy_trouble *lasting_trouble(const struct copy_service *s, uint64_t grace_ms)
{
	const struct copy_trouble *const all[] = { &s->no_contact, &s->no_upkeep, &s->no_copies };

	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		if (all[i]->since_ms != 0 && clock_mono_ms() >= all[i]->since_ms + grace_ms)
			return all[i];
	}
	return NULL;
}

/* With the lock held. */
static void write_copy_status(const struct copy_service *s, uint64_t grace_ms, struct buffer *to)
{
	const struct copy_trouble *trouble = lasting_trouble(s, grace_ms);

	buffer_add_u8(to, '{');
	json_key_bool(to, "enabled", s->makes_copies);
	json_key_bool(to, "defers", s->defers);
	json_key_u64(to, "copied", s->figures.copied);
	json_key_u64(to, "uncopied", s->figures.uncopied);
	json_key_u64(to, "parked", s->figures.parked);
	json_key_u64(to, "damaged", s->figures.damaged);
	json_key_u64(to, "remaining", s->figures.remaining);
	json_key_u64(to, "probe_age_s", (clock_mono_ms() - s->probe_ms) / 1000);
	json_key_bool(to, "proved", s->proved_ms != 0);
	if (s->lost_queues != NULL) {
		char *text = json_dumps(s->lost_queues, JSON_COMPACT);

		json_key(to, "lost");
		buffer_add_str(to, text != NULL ? text : "{}");
		free(text);
	}
	if (s->no_proof.since_ms != 0)
		json_key_string(to, "proof_error", bytes_of(s->no_proof.why.what));
	if (trouble != NULL)
		json_key_string(to, trouble == &s->no_upkeep ? "upkeep_error" : "error", bytes_of(trouble->why.what));
	buffer_add_str(to, "}\n");
}

static bool send_copy_status(struct copy_service *s, uint64_t grace_ms, int fd)
{
	struct buffer line = { 0 };
	bool ok;

	(void)pthread_mutex_lock(&s->lock);
	write_copy_status(s, grace_ms, &line);
	(void)pthread_mutex_unlock(&s->lock);
	ok = queue_write(fd, buffer_bytes(&line));
	buffer_fini(&line);
	return ok;
}

/* The first line has the figures of a round that has begun after the request. */
static void serve_lasting_request(struct copy_service *s, unsigned *requests, int fd)
{
	uint64_t first_round;

	(void)pthread_mutex_lock(&s->lock);
	++*requests;
	first_round = s->rounds + 2;
	for (bool is_connected = true; is_connected;) {
		const uint64_t end_ms = clock_mono_ms() + PROGRESS_PAUSE_MS, round = s->rounds;

		s->wants_round = true;
		(void)pthread_cond_broadcast(&s->changed);
		while (s->rounds == round && clock_mono_ms() < end_ms)
			copy_service_wait(s, PROGRESS_PAUSE_MS);
		if (s->rounds < first_round)
			continue;
		(void)pthread_mutex_unlock(&s->lock);
		is_connected = send_copy_status(s, 0, fd);
		(void)pthread_mutex_lock(&s->lock);
	}
	--*requests;
	(void)pthread_mutex_unlock(&s->lock);
}

static void serve_listing(const struct copy_service *s, struct bytes text, int fd)
{
	struct buffer response = { 0 };
	struct queue_request r;

	if (!queue_request_parse(text, &r, NULL) || r.action != QUEUE_COPIES)
		return;
	copy_listing_write(s, &r, &response);
	(void)queue_write(fd, buffer_bytes(&response));
	buffer_fini(&response);
}

void copy_control_serve(struct copy_service *s, int fd)
{
	struct buffer text = { 0 };
	const struct bytes request = queue_read(fd, QUEUE_MAX_REQUEST, &text) ? bytes_trim(buffer_bytes(&text))
	                                                                      : BYTES_NONE;

	if (bytes_equal_str(request, "status"))
		(void)send_copy_status(s, TROUBLE_GRACE_MS, fd);
	else if (bytes_equal_str(request, "hand-over"))
		serve_lasting_request(s, &s->hand_overs, fd);
	else if (bytes_equal_str(request, "drop-damaged"))
		serve_lasting_request(s, &s->drops_of_damaged, fd);
	else if (request.n > 0)
		serve_listing(s, buffer_bytes(&text), fd);
	buffer_fini(&text);
}
