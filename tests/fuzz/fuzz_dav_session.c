/* fuzz_dav_session.c - CalDAV and CardDAV requests. The input is a script. */
#include "site/script.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	script_run("@@ http $A ...Default\nPROPFIND /dav/calendars/user/$A/\nDepth: 1\n"
	           "@@ http $B ...Default\nPROPFIND /dav/calendars/user/$B/\nDepth: 1\n",
	           bytes_make(data, size), "");
	return 0;
}
