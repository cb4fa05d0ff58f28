//! The macros that several modules use.

/// Evaluates to an error with the description of a violation, unless the condition holds.
macro_rules! require {
    ($condition:expr, $($description:tt)+) => {
        if $condition { Ok(()) } else { Err(format!($($description)+)) }
    };
}

/// Declares an enum with the name of each variant beside it. The enum gets the method `name`, and
/// the list of its variants if `ALL` follows it.
macro_rules! named_enum {
    (
        $(#[$attribute:meta])*
        $access:vis enum $enum:ident { $($(#[$doc:meta])* $variant:ident = $name:literal,)* }
    ) => {
        $(#[$attribute])*
        $access enum $enum { $($(#[$doc])* $variant,)* }

        impl $enum {
            /// Returns the name in reports and on the command line.
            #[allow(deprecated)]
            $access const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }
        }
    };
    (
        $(#[$attribute:meta])*
        $access:vis enum $enum:ident { $($(#[$doc:meta])* $variant:ident = $name:literal,)* }
        $visibility:vis const ALL: [Self; $count:literal];
    ) => {
        named_enum! { $(#[$attribute])* $access enum $enum { $($(#[$doc])* $variant = $name,)* } }

        impl $enum {
            /// All variants, in the order of reports.
            #[allow(deprecated)]
            $visibility const ALL: [Self; $count] = [$(Self::$variant),*];
        }
    };
}
