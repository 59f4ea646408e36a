//! The table of job failures, which the job statistics count.

use rusqlite::Connection;

/// The failures of jobs, in the order in which they were indexed. `position` is that of the record,
/// because dates repeat while the clock is stopped. Rows of format 2 have none.
pub const TABLE: (&str, &str) = (
    "job-failures",
    "CREATE TABLE IF NOT EXISTS \"job-failures\" (jobKey INTEGER, date INTEGER, type TEXT, worker TEXT,
         errorCode TEXT, errorMessage TEXT, processInstanceKey INTEGER, position INTEGER,
         UNIQUE (jobKey, date, position)) STRICT;
     CREATE INDEX IF NOT EXISTS \"job-failures by instance\" ON \"job-failures\" (processInstanceKey);
     CREATE INDEX IF NOT EXISTS \"job-failures by date\" ON \"job-failures\" (date);",
);

/// Copies the rows from the table of format 2, whose primary key cannot be altered. It leaves out the
/// indices, because the old ones keep their names until they are dropped.
pub fn rekey(database: &Connection) -> rusqlite::Result<()> {
    let (table, schema) = TABLE;
    database.execute_batch(&format!(
        "ALTER TABLE \"{table}\" RENAME TO failures; {schema} \
         INSERT INTO \"{table}\" SELECT *, NULL FROM failures ORDER BY date; DROP TABLE failures;"
    ))
}
