/* reading_handlers.c - the methods of this folder. */
#include "jmap_handlers.h"
#include "reading_private.h"

const struct jmap_handler jmap_reading_handlers[] = {
	{ "Email/get", jmap_email_get, NULL, false },     { "Email/parse", jmap_email_parse, NULL, false },
	{ "Blob/get", jmap_blob_get, NULL, false },       { "Blob/lookup", jmap_blob_lookup, NULL, false },
	{ "Blob/upload", jmap_blob_upload, NULL, false }, { JMAP_UPLOAD, jmap_upload, NULL, false },
	{ JMAP_DOWNLOAD, jmap_download, NULL, false },    { NULL, NULL, NULL, false },
};
