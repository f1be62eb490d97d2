/* Reads the messages that come without fields: those of Glance and of caches, the events and tasks
 * that earlier releases stored, lines of the log file, and what libcurl says. No other file
 * searches a message (tools/check messages). The words in here are those of released versions, so
 * they stay when today's messages change. Thread: any; no state. */
#ifndef TESSERA_MODEL_OLD_TEXT_H
#define TESSERA_MODEL_OLD_TEXT_H

#include "tessera/base/json.h"
#include "tessera/model/reason.h"

/* The reason that a host would give for that error. */
enum reason old_text_reason(int http_status, const char *message);

/* Splits @text into parts (model/warning.h). Whatever looks like an id counts as an image, and so
 * does a name in parentheses behind it. Returns a new reference, or NULL without memory. */
json_t *old_text_parts(const char *text);
/* The member `changed` of an event image.updated, as a new reference. NULL: the text is not
 * understood, so nobody knows what it reveals. */
json_t *old_text_changed(const char *text);

/* Whether a task with that message has failed because somebody canceled it. */
bool old_text_import_canceled(const char *message);
/* Whether a line of the log file has the level ERROR. */
bool old_text_log_is_error(const char *line);
/* Whether @message gives no cause beyond the text of @code. */
bool old_text_is_vague(const char *message, int code);

/* libcurl has one code for several of these, and tells them apart only in its message. */
enum curl_cause {
    CAUSE_CERTIFICATE_NAME,
    CAUSE_CERTIFICATE_TIME,
    CAUSE_CA_FILE,
    CAUSE_CLIENT_FILES,
    CAUSE_UNKNOWN_NAME,
    CAUSE_CONTENT_LENGTH,
};
bool old_text_curl_says(const char *message, enum curl_cause cause);

#endif
