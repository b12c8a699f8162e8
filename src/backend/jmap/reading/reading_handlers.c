/* reading_handlers.c - the methods of this folder. */
#include "jmap_handlers.h"
#include "reading_private.h"

const struct call_handler jmap_reading_handlers[] = {
	{ "Email/get", jmap_email_get, NULL, 0 },     { "Email/parse", jmap_email_parse, NULL, 0 },
	{ "Blob/get", jmap_blob_get, NULL, 0 },       { "Blob/lookup", jmap_blob_lookup, NULL, 0 },
	{ "Blob/upload", jmap_blob_upload, NULL, 0 }, { JMAP_UPLOAD, jmap_upload, NULL, 0 },
	{ JMAP_DOWNLOAD, jmap_download, NULL, 0 },    { 0 },
};
