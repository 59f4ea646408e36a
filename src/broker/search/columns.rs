//! Descriptions of tables and columns, and their SQL schema.

/// The type of a column, which determines how it is stored, filtered and rendered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A key: a number that is a string in JSON.
    Key,
    /// A key that the API defines as any string, so that one which is not a number is valid.
    OpaqueKey,
    /// A string.
    Text,
    /// A constant of an enumeration.
    Constant(Constants),
    /// A number.
    Number,
    /// A boolean.
    Flag,
    /// A timestamp, in milliseconds.
    Date,
    /// A list or an object, stored as JSON.
    Json,
}

/// The constants of an enumeration, separated by spaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Constants(pub &'static str);

impl Constants {
    /// All constants.
    pub fn all(self) -> impl Iterator<Item = &'static str> {
        self.0.split(' ')
    }

    /// The constant with this name. Requests may write it in any case.
    ///
    /// # Errors
    /// There is none.
    pub fn parse(self, name: &str) -> Result<&'static str, String> {
        let found = self.all().find(|constant| constant.eq_ignore_ascii_case(name));
        found.ok_or_else(|| format!("'{name}' is not one of [{}]", self.0.replace(' ', ", ")))
    }
}

/// The responses in which a column appears.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visibility {
    /// In searches and lookups.
    Always,
    /// In lookups by key only.
    Lookup,
    /// In none; it can be filtered and sorted by.
    SortAndFilter,
    /// In none; it can be filtered by.
    Never,
    /// In none, and no request can refer to it.
    Private,
}

/// One field of a collection's items.
#[derive(Clone, Copy, Debug)]
pub struct Column {
    /// Its name in the API.
    pub name: &'static str,
    /// Its type.
    pub kind: Kind,
    /// Its visibility.
    pub visibility: Visibility,
    /// The SQL expression of a computed column, in which `t` is the row.
    pub computed: Option<&'static str>,
    /// Whether the table has a column of this name.
    pub is_stored: bool,
    /// Whether the rows are stored in its order. Neither it nor the key has an index then.
    pub is_clustered: bool,
}

const fn column(kind: Kind, name: &'static str) -> Column {
    Column {
        name,
        kind,
        visibility: Visibility::Always,
        computed: None,
        is_stored: true,
        is_clustered: false,
    }
}

/// A key column.
pub const fn key(name: &'static str) -> Column {
    column(Kind::Key, name)
}

/// A string column.
pub const fn text(name: &'static str) -> Column {
    column(Kind::Text, name)
}

/// A column for the key of a batch operation.
pub const fn opaque_key(name: &'static str) -> Column {
    column(Kind::OpaqueKey, name)
}

/// A column for the constants of an enumeration.
pub const fn constant(name: &'static str, constants: Constants) -> Column {
    column(Kind::Constant(constants), name)
}

/// A number column.
pub const fn number(name: &'static str) -> Column {
    column(Kind::Number, name)
}

/// A boolean column.
pub const fn flag(name: &'static str) -> Column {
    column(Kind::Flag, name)
}

/// A timestamp column.
pub const fn date(name: &'static str) -> Column {
    column(Kind::Date, name)
}

/// A JSON column.
pub const fn json(name: &'static str) -> Column {
    column(Kind::Json, name)
}

impl Column {
    /// Whether a request can sort by it.
    pub fn is_sortable(&self) -> bool {
        !matches!(self.visibility, Visibility::Never | Visibility::Private)
    }

    /// Sets the visibility.
    pub const fn visibility(self, visibility: Visibility) -> Self {
        Self { visibility, ..self }
    }

    /// Makes it a computed column. In `sql`, `t` is the row.
    pub const fn computed(self, sql: &'static str) -> Self {
        Self { computed: Some(sql), is_stored: false, ..self }
    }

    /// Makes queries read it through `sql`, because the stored column has only a part.
    pub const fn completed(self, sql: &'static str) -> Self {
        Self { computed: Some(sql), ..self }
    }

    /// Stores the rows in its order, for a table that is only read by this column.
    pub const fn clustered(self) -> Self {
        Self { is_clustered: true, ..self }
    }

    /// Its definition in `CREATE TABLE`.
    pub fn schema(&self) -> String {
        let kind = match self.kind {
            Kind::Text | Kind::Constant(_) | Kind::Json => "TEXT",
            Kind::Key | Kind::OpaqueKey | Kind::Number | Kind::Flag | Kind::Date => "INTEGER",
        };
        format!("\"{}\" {kind}", self.name)
    }

    /// Its expression in a query.
    pub fn sql(&self) -> String {
        self.computed.map_or_else(|| format!("t.\"{}\"", self.name), |sql| format!("({sql})"))
    }
}

/// A collection.
#[derive(Debug)]
pub struct Table {
    /// Its name in paths, and in the database.
    pub name: &'static str,
    /// The column that identifies an item.
    pub key: &'static str,
    /// All columns.
    pub columns: &'static [Column],
    /// The indices, each a comma-separated list of columns.
    pub indices: &'static [&'static str],
}

impl Table {
    /// The column with this name.
    pub fn column(&self, name: &str) -> Option<&'static Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// The column for a sort field, which requests may write in any case. `key` is the table's key.
    pub fn sortable(&self, field: &str) -> Option<&'static Column> {
        let field = if field.eq_ignore_ascii_case("key") { self.key } else { field };
        let mut columns = self.columns.iter().filter(|column| column.is_sortable());
        columns.find(|column| column.name.eq_ignore_ascii_case(field))
    }

    /// Whether the database has it. Otherwise it is [`derived`].
    pub const fn is_stored(&self) -> bool {
        !self.name.is_empty()
    }

    /// The columns that the table has.
    pub fn stored_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.is_stored)
    }

    /// The SQL that creates it if it is missing.
    pub fn schema(&self) -> String {
        let Self { name, key, .. } = self;
        let columns = self.stored_columns().map(Column::schema).collect::<Vec<_>>().join(", ");
        let end = match self.columns.iter().find(|column| column.is_clustered) {
            Some(first) => format!("(\"{}\", \"{key}\")) WITHOUT ROWID,", first.name),
            None => format!("(\"{key}\"))"),
        };
        let mut sql = format!(
            "CREATE TABLE IF NOT EXISTS \"{name}\" ({columns}, PRIMARY KEY {end} STRICT;\n"
        );
        for index in self.indices {
            sql += &format!(
                "CREATE INDEX IF NOT EXISTS \"{name} by {index}\" ON \"{name}\" ({index});\n"
            );
        }
        sql
    }
}

/// Describes rows that a query computes: their key column and all their columns.
pub const fn derived(key: &'static str, columns: &'static [Column]) -> Table {
    Table { name: "", key, columns, indices: &[] }
}
