//! Enums whose variants have names for reports and for the command line.

/// Declares an enum with the name of each variant beside it. The enum gets the method `name`, and
/// the list of its variants if `ALL` follows it.
macro_rules! named_enum {
    (
        $(#[$attribute:meta])*
        pub enum $enum:ident { $($(#[$doc:meta])* $variant:ident = $name:literal,)* }
    ) => {
        $(#[$attribute])*
        pub enum $enum { $($(#[$doc])* $variant,)* }

        impl $enum {
            /// Returns the name in reports and on the command line.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }
        }
    };
    (
        $(#[$attribute:meta])*
        pub enum $enum:ident { $($(#[$doc:meta])* $variant:ident = $name:literal,)* }
        $visibility:vis const ALL: [Self; $count:literal];
    ) => {
        named_enum! { $(#[$attribute])* pub enum $enum { $($(#[$doc])* $variant = $name,)* } }

        impl $enum {
            /// All variants, in the order of reports.
            $visibility const ALL: [Self; $count] = [$(Self::$variant),*];
        }
    };
}
