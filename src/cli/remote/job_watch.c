/* job_watch.c - follows the directory's jobs with an open-ended call. */
#include "job_watch.h"

#include "clock.h"

static bool connect_for_jobs(struct directory_link *l, const struct config *config, const char *action,
                             struct fault *why)
{
	return directory_link_connect(l, config, why) &&
	       (directory_link_level(l) >= MUPDATE_LEVEL_JOBS ||
	        fault_set(why, FAULT_CLIENT, "the mupdate server is too old to %s: upgrade it", action));
}

enum directory_outcome job_watch_run(struct job_watch *w, const struct config *config, const char *action,
                                     const struct mupdate_client_events *events, void *arg, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + DIRECTORY_CONNECT_MS;
	struct directory_link *l = directory_link_new(NULL);
	enum directory_outcome outcome;

	/* Of several mupdate servers, a new connection reaches the first that works. The questions after the job should
	 * go to the one that has seen its end. */
	directory_link_disconnect(directory_link_shared());
	/* No change is sent before the list has ended, so it is safe to begin again. */
	do {
		w->call = (struct directory_call){
			.timeout_ms = DIRECTORY_CONNECT_MS, .watch = events, .arg = arg, .is_open_ended = true
		};
		outcome = connect_for_jobs(l, config, action, why) ? directory_link_call(l, &w->call)
		                                                   : DIRECTORY_REFUSED;
	} while (outcome == DIRECTORY_LOST && !w->has_listed && clock_mono_ms() < end);
	directory_link_free(&l);
	if (w->has_listed || outcome == DIRECTORY_REFUSED)
		return outcome;
	(void)fault_set(why, FAULT_TRANSIENT, "the mupdate server has not responded in time; nothing was changed");
	return DIRECTORY_REFUSED;
}

struct bytes job_text_without_code(struct bytes text)
{
	return bytes_starts(text, BYTES_LIT("[")) ? bytes_trim(bytes_from(text, bytes_find(text, ']') + 1)) : text;
}
