/* copy_milter.c - Postfix's last milter, which holds back the reply to a message until its queue file has a copy. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "clock.h"
#include "copy_service.h"
#include "directory_link.h"
#include "file.h"
#include "milter.h"

#define MILTER_READ_SIZE 4096
/* Mail waits for a failover, but not during a longer outage. */
#define OUTAGE_PATIENCE_MS 15000
#define NO_COPY_REPLY "451 4.3.0 too few copies of the message can be stored, try again later"

/* With the lock held. */
static bool is_store_out_of_reach(const struct copy_service *s)
{
	return s->no_contact.since_ms != 0 && clock_mono_ms() >= s->no_contact.since_ms + OUTAGE_PATIENCE_MS;
}

/* With the lock held. Whether the next call on LINK has to connect to the directory first. */
static bool needs_directory(const struct copy_service *s, const struct copy_link *link)
{
	if (link->call.client != NULL && link->epoch == s->epoch)
		return false;
	return directory_link_connection(directory_link_shared()) == 0;
}

/* With the lock held. Attempts to connect take turns and last seconds, so a second one would only wait for longer. */
static bool is_any_link_connecting(const struct copy_service *s)
{
	for (const struct copy_link *link = s->links; link < s->links + COPY_LINKS; link++) {
		if (link->is_used && link->is_connecting)
			return true;
	}
	return false;
}

/* With the lock held. A link that connects again starts from what the keeper knows. */
static void update_link(const struct copy_service *s, struct copy_link *link)
{
	if (link->epoch != s->epoch) /* the former master's host may be silent */
		master_call_choose_server(&link->call, config_string(s->config, "queue_copy_server"));
	if (link->call.client == NULL)
		link->members = s->members;
	link->epoch = s->epoch;
}

/* With the lock held. The first free link is preferred, so that the others stay unopened. */
static struct copy_link *borrow_copy_link(struct copy_service *s, struct fault *why)
{
	const uint64_t end_ms = clock_mono_ms() + OUTAGE_PATIENCE_MS;

	if (s->figures.copied_bytes >= COPY_MAX_TOTAL) {
		(void)fault_set(why, FAULT_LIMIT, "the copies of this queue have reached 8 GiB");
		return NULL;
	}
	while (!is_store_out_of_reach(s) && clock_mono_ms() < end_ms) {
		for (struct copy_link *link = s->links; link < s->links + COPY_LINKS; link++) {
			if (link->is_used || !s->has_met_server)
				continue;
			link->is_connecting = needs_directory(s, link);
			if (link->is_connecting && is_any_link_connecting(s))
				continue;
			update_link(s, link);
			link->is_used = true;
			return link;
		}
		copy_service_wait(s, OUTAGE_PATIENCE_MS / 10);
	}
	(void)fault_set(why, FAULT_TRANSIENT, "%s",
	                s->no_contact.since_ms != 0 ? s->no_contact.why.what : "the server is too slow");
	return NULL;
}

static bool store_first_copy(struct copy_service *s, const char *id, struct bytes file,
                             const struct postfix_envelope *envelope, struct fault *why)
{
	const struct copy_mark mark = { .size = file.n, .waiting_recipients = (uint32_t)envelope->recipient_count };
	struct copy_batch batch = { .service = s, .is_strict = true };
	struct copy_entry *e = NULL;
	struct copy_link *link;
	bool ok;

	(void)pthread_mutex_lock(&s->lock);
	if ((link = borrow_copy_link(s, why)) != NULL) {
		e = copy_entry_of(s, bytes_of(id));
		e->is_busy = e->may_be_stored = true;
	}
	(void)pthread_mutex_unlock(&s->lock);
	if (link == NULL)
		return false;

	copy_spool_add_known(id);
	batch.call = &link->call;
	if ((ok = copy_batch_add_file(&batch, id, file, why))) {
		copy_write_head(s, id, &mark, envelope, &batch.records);
		ok = copy_batch_send(&batch, why);
	}

	(void)pthread_mutex_lock(&s->lock);
	e->is_busy = link->is_used = false;
	if (ok)
		e->mark = mark;
	copy_trouble_set(&s->no_copies, ok ? NULL : why);
	(void)pthread_mutex_unlock(&s->lock);
	return ok;
}

/* Returns the open file, or -1. */
static int read_arriving_message(const char *id, struct buffer *file, struct fault *why)
{
	char path[64];
	int fd;

	(void)snprintf(path, sizeof(path), "incoming/%s", id);
	if (id[0] == '\0') {
		(void)fault_set(why, FAULT_OPERATOR, "Postfix sends no queue id; add i to milter_end_of_data_macros");
		return -1;
	}
	if (!copy_spool_is_unique_id(bytes_of(id), why) || (fd = file_open(path, O_RDONLY | O_NOFOLLOW, 0, why)) < 0)
		return -1;
	if (!copy_spool_read(fd, file, why) ||
	    !(postfix_file_complete(file) ||
	      fault_set(why, FAULT_OPERATOR, "a queue file is incomplete at the last milter, or has an unknown form")))
		file_close(&fd);
	return fd;
}

/* Returns Postfix's reply if the message must be refused. */
static const char *copy_arriving_message(struct copy_service *s, const char *id)
{
	struct postfix_envelope envelope;
	struct buffer file = { 0 };
	struct arena a = { 0 };
	struct fault why;
	int fd = read_arriving_message(id, &file, &why);
	const bool is_copied = fd >= 0 && postfix_file_read(buffer_bytes(&file), &a, &envelope) &&
	                       store_first_copy(s, id, buffer_bytes(&file), &envelope, &why);
	bool is_refused;

	(void)pthread_mutex_lock(&s->lock);
	is_refused = !is_copied && s->defers;
	if (fd < 0) {
		copy_trouble_set(&s->no_proof, &why);
		s->proved_ms = 0;
	}
	s->wants_round = true;
	(void)pthread_cond_broadcast(&s->changed);
	(void)pthread_mutex_unlock(&s->lock);
	if (fd >= 0 && !is_refused && copy_is_probe(&envelope))
		copy_proof_begin(s, id, fd, buffer_bytes(&file));
	file_close(&fd);
	buffer_fini(&file);
	arena_fini(&a);
	return is_refused ? NO_COPY_REPLY : NULL;
}

static bool read_milter_input(int fd, struct buffer *input)
{
	const ssize_t n = read(fd, buffer_reserve(input, MILTER_READ_SIZE), MILTER_READ_SIZE);

	input->n += n > 0 ? (size_t)n : 0;
	return n > 0;
}

void copy_milter_serve(struct copy_service *s, int fd)
{
	struct buffer input = { 0 }, reply = { 0 };
	struct milter_session session = { 0 };
	enum milter_result result;

	do {
		struct bytes rest = buffer_bytes(&input);

		buffer_clear(&reply);
		result = milter_read(&session, &rest, &reply);
		buffer_drop_front(&input, input.n - rest.n);
		if (result == MILTER_END_OF_MESSAGE)
			milter_write_verdict(&session,
			                     s->makes_copies ? copy_arriving_message(s, session.queue_id) : NULL,
			                     &reply);
	} while (result == MILTER_MORE ? read_milter_input(fd, &input)
	                               : result != MILTER_CLOSE && queue_write(fd, buffer_bytes(&reply)));
	buffer_fini(&input);
	buffer_fini(&reply);
}
