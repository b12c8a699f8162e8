/* control.c - the requests of tests. */
#include "control.h"

#include "faults.h"
#include "network.h"
#include "schedule.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static long open_window(char *more)
{
	if (faults_window_is_open())
		return -EBUSY;
	faults_open_window();
	for (const char *fault; (fault = strsep(&more, " ")) != NULL;) {
		if (faults_add(fault) != NULL) {
			faults_close_window();
			return -EINVAL;
		}
	}
	return 0;
}

static long set_held(const char *id, bool is_held)
{
	struct thread *t = thread_find((pid_t)strtol(id, NULL, 10));

	if (t == NULL)
		return -ESRCH;
	t->is_held = is_held;
	return 0;
}

static long write_counters(void)
{
	FILE *out = fopen(STATE_DIR "/counters", "we");

	if (out == NULL)
		return -errno;
	counters_write(out);
	return fclose(out) == 0 ? 0 : -errno;
}

long control_request(const struct thread *t)
{
	char text[1024] = "", *rest = text;
	const char *verb;

	if (argument(t, 2) >= sizeof text || !thread_peek(t, argument(t, 1), text, argument(t, 2)))
		return -EINVAL;
	verb = strsep(&rest, " ");
	if (strcmp(verb, "open") == 0)
		return open_window(rest);
	if (strcmp(verb, "counters") == 0)
		return write_counters();
	if (strcmp(verb, "begin") == 0) {
		schedule_begin();
	} else if (strcmp(verb, "close") == 0) {
		faults_close_window();
		network_heal();
	} else if (strcmp(verb, "operation") == 0) {
		faults_begin_operation();
	} else if (rest != NULL && strcmp(verb, "limit") == 0) {
		faults_limit_delays(strtoull(rest, NULL, 10) * MS);
	} else if (rest != NULL && strcmp(verb, "extend") == 0) {
		schedule_extend(strtoull(rest, NULL, 10) * SECOND);
	} else if (rest != NULL && strcmp(verb, "reached") == 0) {
		counter("reached %s", rest)->value++;
	} else if (rest != NULL && strcmp(verb, "rare") == 0) {
		return faults_take_rare_path(rest);
	} else if (rest != NULL && (strcmp(verb, "hold") == 0 || strcmp(verb, "release") == 0)) {
		return set_held(rest, strcmp(verb, "hold") == 0);
	} else {
		return -EINVAL;
	}
	return 0;
}
