/* ical_library.c - reads the system's time zones with libical, which sees no client's data except a checked name. */
#include "ical_zone.h"

#include <libical/ical.h>
#include <pthread.h>

#include "ical.h"

bool ical_is_built(void)
{
	return true;
}

void ical_system_zone(const char *name, struct buffer *to)
{
	/* The library adds to its list of zones without a lock. */
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	icaltimezone *zone;
	icalcomponent *definition;

	pthread_mutex_lock(&lock);
	icalerror_set_errors_are_fatal(0);
	icalerror_clear_errno();
	zone = icaltimezone_get_builtin_timezone(name);
	definition = zone == NULL ? NULL : icaltimezone_get_component(zone);
	if (zone == icaltimezone_get_utc_timezone()) {
		buffer_add_str(to, "BEGIN:VTIMEZONE\nBEGIN:STANDARD\nDTSTART:19700101T000000\nTZOFFSETTO:+0000\n"
		                   "END:STANDARD\nEND:VTIMEZONE\n");
	} else if (definition != NULL) {
		char *text = icalcomponent_as_ical_string_r(definition);

		buffer_add(to, bytes_of(text));
		icalmemory_free_buffer(text);
	}
	pthread_mutex_unlock(&lock);
}
