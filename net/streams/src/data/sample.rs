//! Makes up a value of a serde type, so that a [probe](super::shape) can get past it to the next part of a tuple.

use std::iter;

use serde::de::{
    self, DeserializeSeed, IntoDeserializer, Visitor,
    value::{Error, MapDeserializer, SeqDeserializer},
};

/// Gives zero, nothing or the first variant. It holds how many levels it may still descend, because a type may contain itself.
#[derive(Clone, Copy)]
pub(super) struct Sample(pub(super) usize);

impl Sample {
    fn inner(self) -> Result<Sample, Error> {
        self.0.checked_sub(1).map(Sample).ok_or_else(|| de::Error::custom("the type is too deep"))
    }
}

impl IntoDeserializer<'_> for Sample {
    type Deserializer = Sample;

    fn into_deserializer(self) -> Sample {
        self
    }
}

macro_rules! samples {
    ($($visit:ident $values:tt: $($method:ident($($argument:ty),*))*;)*) => {$($(
        fn $method<V: Visitor<'de>>(self, $(_: $argument,)* visitor: V) -> Result<V::Value, Error> {
            visitor.$visit $values
        }
    )*)*};
}

impl<'de> de::Deserializer<'de> for Sample {
    type Error = Error;

    samples!(
        visit_unit(): deserialize_any() deserialize_ignored_any() deserialize_unit() deserialize_unit_struct(&'static str);
        visit_none(): deserialize_option();
        visit_bool(false): deserialize_bool();
        visit_u8(1): deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
            deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128()
            deserialize_f32() deserialize_f64();
        visit_str("0"): deserialize_char() deserialize_str() deserialize_string();
        visit_u64(0): deserialize_identifier();
        visit_bytes(&[]): deserialize_bytes() deserialize_byte_buf();
        visit_seq(SeqDeserializer::new(iter::empty::<Sample>())): deserialize_seq();
        visit_map(MapDeserializer::new(iter::empty::<(Sample, Sample)>())): deserialize_map();
    );

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new(iter::repeat_n(self.inner()?, length)))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self.inner()?)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_tuple(fields.len(), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_enum(self.inner()?)
    }
}

impl<'de> de::EnumAccess<'de> for Sample {
    type Error = Error;
    type Variant = Sample;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Sample), Error> {
        Ok((seed.deserialize(self)?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Sample {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        de::Deserializer::deserialize_tuple(self, length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.tuple_variant(fields.len(), visitor)
    }
}
