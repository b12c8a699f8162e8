/* fuzz_imap_session.c - IMAP sessions of a user who has mail. The input is a script. */
#include "site/script.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	script_run(SCRIPT_MAIL, bytes_make(data, size), "");
	return 0;
}
