/* queue_streams.c - the figures of the queue and Postfix's log, which the frontend reads continuously. */
#include <poll.h>

#include "clock.h"
#include "file.h"
#include "json.h"
#include "probe_address.h"
#include "queue_service.h"

#define SAMPLE_PAUSE_MS 3000
#define SAMPLE_PAUSE_FACTOR 10 /* a large queue is sampled less often, but at least every MAX_SAMPLE_PAUSE_MS */
#define MAX_SAMPLE_PAUSE_MS 30000
#define MAX_SAMPLED_FILES 10000 /* further ones are only counted */
#define OLD_MESSAGE_S 3600
#define GROWTH_MINUTES 10
#define MAX_MACHINE_ID 64
#define MAX_COPY_STATUS 8192
#define COPY_STATUS_MS 3000
#define COPY_RESTART_MS 10000

struct queue_sample {
	uint64_t counts[QUEUED_HELD + 1], files_read, old, oldest_s;
};

static bool sample_queued_file(void *arg, const struct queued_file *file)
{
	struct queue_sample *s = arg;
	struct postfix_envelope e;
	struct arena a = { 0 };
	struct bytes probe;

	if (file->state == QUEUED_HELD || s->files_read++ >= MAX_SAMPLED_FILES) {
		s->counts[file->state]++;
	} else if (queued_file_read(file, &a, &e) &&
	           !(e.recipient_count == 1 && probe_address_id(e.recipients[0], &probe))) {
		const uint64_t age_s = queued_age_s(&e);

		s->counts[file->state]++;
		s->old += age_s >= OLD_MESSAGE_S;
		s->oldest_s = age_s > s->oldest_s ? age_s : s->oldest_s;
	}
	arena_fini(&a);
	return true;
}

/* The number of messages that are not held, for each of the last minutes. */
struct queue_history {
	uint64_t counts[GROWTH_MINUTES];
	uint64_t minutes, next_ms;
	uint64_t copies_heard_ms; /* when their service last answered, or the stream began */
};

static uint64_t note_queue_growth(struct queue_history *h, uint64_t count)
{
	uint64_t before;

	if (clock_mono_ms() >= h->next_ms) {
		h->counts[h->minutes++ % GROWTH_MINUTES] = count;
		h->next_ms = clock_mono_ms() + 60000;
	}
	before = h->counts[h->minutes < GROWTH_MINUTES ? 0 : h->minutes % GROWTH_MINUTES];
	return count > before ? count - before : 0;
}

/* A queue has an identity if the service for copies has ever run. Its restart is not reported. */
static void add_status_of_copies(struct buffer *to, const struct postfix_queue *q, struct queue_history *history)
{
	struct buffer status = { 0 };
	int fd;

	if (!file_exists_in(q->directory, COPY_IDENTITY_FILE))
		return;
	fd = queue_ask_copy_service(q, "status");
	if (fd >= 0 && poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, COPY_STATUS_MS) > 0 &&
	    queue_read(fd, MAX_COPY_STATUS, &status) && bytes_ends(buffer_bytes(&status), BYTES_LIT("}\n"))) {
		json_key(to, "copies");
		buffer_add(to, bytes_trim(buffer_bytes(&status)));
		history->copies_heard_ms = clock_mono_ms();
	} else if (clock_mono_ms() >= history->copies_heard_ms + COPY_RESTART_MS) {
		json_key(to, "copies");
		buffer_add_str(to, "{\"down\":true}");
	}
	file_close(&fd);
	buffer_fini(&status);
}

static void write_queue_sample(struct buffer *to, const struct postfix_queue *q, const struct queue_sample *s,
                               struct queue_history *history)
{
	const struct file_space space = file_space(q->directory);

	buffer_add_u8(to, '{');
	for (size_t i = 0; i <= QUEUED_HELD; i++)
		json_key_u64(to, queued_states[i], s->counts[i]);
	json_key_u64(to, "old", s->old);
	json_key_u64(to, "oldest_s", s->oldest_s);
	json_key_u64(to, "growth", note_queue_growth(history, s->counts[QUEUED_WAITING] + s->counts[QUEUED_DEFERRED]));
	if (space.available != UINT64_MAX) {
		json_key_u64(to, "disk_free", space.inodes > 0 ? space.available : 0);
		json_key_u64(to, "disk_needed", q->needed_space);
	}
	add_status_of_copies(to, q, history);
	buffer_add_str(to, "}\n");
}

/* Returns false if the frontend has disconnected. */
static bool pause_sampling(int fd, uint64_t scan_ms)
{
	const uint64_t ms = SAMPLE_PAUSE_MS + scan_ms * SAMPLE_PAUSE_FACTOR;

	return poll(&(struct pollfd){ .fd = fd }, 1, ms < MAX_SAMPLE_PAUSE_MS ? (int)ms : MAX_SAMPLE_PAUSE_MS) <= 0;
}

bool queue_stream_status(const struct postfix_queue *q, int fd, struct fault *why)
{
	struct queue_history history = { .copies_heard_ms = clock_mono_ms() };
	bool is_connected = true;

	if (!queue_drop_privileges(q, false, why))
		return false;
	while (is_connected) {
		const uint64_t start_ms = clock_mono_ms();
		struct queue_sample sample = { 0 };
		struct buffer line = { 0 };

		if (!queue_scan(q, sample_queued_file, &sample, why))
			return false;
		write_queue_sample(&line, q, &sample, &history);
		is_connected = queue_write(fd, buffer_bytes(&line)) && pause_sampling(fd, clock_mono_ms() - start_ms);
		buffer_fini(&line);
	}
	return true;
}

/* Without -m, journalctl follows only the current boot, and the last lines before a reboot would be lost. That option
 * also adds other hosts' journals, and any account can log under Postfix's name, so the host and the uid are checked.
 */
static pid_t spawn_journalctl(const struct postfix_queue *q, struct bytes machine, struct bytes cursor, int fd,
                              struct fault *why)
{
	struct arena a = { 0 };
	const char *const argv[] = { "journalctl",
		                     "-afmq",
		                     "--output=json",
		                     "--output-fields=MESSAGE,SYSLOG_IDENTIFIER",
		                     "--lines=all",
		                     cursor.n > 0 ? arena_printf(&a, "--cursor=%.*s", BYTES_FMT(cursor))
		                                  : "--since=-1h",
		                     "SYSLOG_FACILITY=2",
		                     "_UID=0",
		                     arena_printf(&a, "_UID=%u", q->owner),
		                     machine.n > 0 ? arena_printf(&a, "_MACHINE_ID=%.*s", BYTES_FMT(machine)) : NULL,
		                     NULL };
	const pid_t pid = queue_spawn(argv, -1, fd, why);

	arena_fini(&a);
	return pid;
}

bool queue_stream_log(const struct postfix_queue *q, struct bytes cursor, int fd, struct fault *why)
{
	struct buffer machine = { 0 };
	pid_t pid = -1;

	(void)file_read_all("/etc/machine-id", MAX_MACHINE_ID, &machine, NULL, NULL);
	if (queue_drop_privileges(q, true, why))
		pid = spawn_journalctl(q, bytes_trim(buffer_bytes(&machine)), cursor, fd, why);
	buffer_fini(&machine);
	/* journalctl exits when the frontend disconnects. */
	return pid > 0 && (queue_await(pid) || fault_set(why, FAULT_OPERATOR, "journalctl has failed"));
}
