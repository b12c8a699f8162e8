/* fuzz_lmtp_session.c - deliveries, with ManageSieve before and POP3 after them. The input is a script. */
#include "site/script.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	script_run("", bytes_make(data, size),
	           "@@ imap $A b OK\na EXAMINE INBOX\nb UID FETCH 1:* (ENVELOPE BODYSTRUCTURE PREVIEW)\n");
	return 0;
}
