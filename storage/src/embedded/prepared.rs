//! Structs of prepared statements, in which each statement is named once.

/// Declares a struct and its constructor `prepare`, whose arguments follow the struct's name.
///
/// The first block has fields of any type, with their initial values. The second has statements, with their SQL.
macro_rules! prepared {
    (
        $(#[$doc:meta])*
        struct $name:ident<$c:lifetime>($conn:ident $(, $argument:ident: $argument_type:ty)*) {
            $($field_vis:vis $field:ident: $type:ty = $value:expr;)*
        }
        statements { $($vis:vis $statement:ident = $sql:expr;)+ }
    ) => {
        $(#[$doc])*
        pub(super) struct $name<$c> {
            $($field_vis $field: $type,)*
            $($vis $statement: rusqlite::Statement<$c>,)+
        }

        impl<$c> $name<$c> {
            pub(super) fn prepare(
                $conn: &$c rusqlite::Connection $(, $argument: $argument_type)*
            ) -> rusqlite::Result<Self> {
                Ok($name { $($field: $value,)* $($statement: $conn.prepare($sql)?,)+ })
            }
        }
    };
}

pub(super) use prepared;
