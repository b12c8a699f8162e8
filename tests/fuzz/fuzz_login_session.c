/* fuzz_login_session.c - a frontend's messages to its login process. The input is a script. */
#include "site/script.h"
#include "site/site.h"

bool site_has_login_process = true;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char *const ping = "@@ login - ...code=1\nid=1\n";

	script_run(ping, bytes_make(data, size), ping);
	return 0;
}
